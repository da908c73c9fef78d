/** Rules that keep the core deterministic and free of side effects. */
import { importsOf } from "./imports";
import { type Rule, type SyntaxNode, violationAt, walk } from "./source";

const BANNED_NAMES = new Set([
  "Bun",
  "Date",
  "console",
  "crypto",
  "fetch",
  "fromPromise",
  "globalThis",
  "performance",
  "process",
  "queueMicrotask",
  "setImmediate",
  "setInterval",
  "setTimeout",
]);
/** Any other would be a hidden input. */
const ALLOWED_PACKAGES = /^xstate(\/|$)/;

/** Whether an identifier is a variable reference rather than a property name. */
export function isReference(node: SyntaxNode, parent: SyntaxNode | null): boolean {
  if (node.type !== "Identifier" || parent === null) return false;
  const isField = parent.property === node || parent.key === node;
  return !isField || parent.computed === true || parent.shorthand === true;
}

const isMathRandom = ({ type, object, property }: SyntaxNode) =>
  type === "MemberExpression" &&
  (object as SyntaxNode).name === "Math" &&
  ((property as SyntaxNode).name ?? (property as SyntaxNode).value) === "random";

/** Returns why a syntax node is impure, or null. */
function impurity(node: SyntaxNode, parent: SyntaxNode | null): string | null {
  if (isReference(node, parent) && BANNED_NAMES.has(String(node.name))) return String(node.name);
  if (isMathRandom(node)) return "Math.random";
  if (node.type === "AwaitExpression" || node.await === true) return "await";
  if (node.async === true) return "async";
  return null;
}

/** Code in `machines` uses no clocks, sockets, files, randomness or promises. */
export const machinesArePure: Rule = (source) => {
  if (!source.path.startsWith("src/machines/")) return [];
  const outside = importsOf(source)
    .filter(({ specifier, target }) => target === null && !ALLOWED_PACKAGES.test(specifier))
    .map(({ node, specifier }) =>
      violationAt(
        source,
        node,
        `imports ${specifier}: machines may import only xstate and leaf modules`,
      ),
    );
  const inside = walk(source.program).flatMap(({ node, parent }) => {
    const name = impurity(node, parent);
    const advice = "make it an effect, or an input";
    return name === null ? [] : [violationAt(source, node, `${name} is impure: ${advice}`)];
  });
  return [...outside, ...inside];
};

/** The code that runs in the simulator, apart from `machines`, which has a stricter rule. */
const SIMULATED = /^src\/(api(?!\/grpc)|actors|store|codec|model|simulation(?!\/testing))\//;
const PLAYGROUND_ENGINE = /^src\/ui\/playground\/(engine|lessons)\//;
const REAL_TIMERS = new Set(["performance", "setInterval", "setTimeout"]);
const REAL_SOURCES = new Set(["Date.now", "Math.random", "AbortSignal.timeout"]);

/** Real time or unseeded randomness would make a simulated run depend on more than its seed. */
export const timeIsInjected: Rule = (source) => {
  if (!SIMULATED.test(source.path) && !PLAYGROUND_ENGINE.test(source.path)) return [];
  return walk(source.program).flatMap(({ node, parent }) => {
    const member = node.type === "MemberExpression" && `${node.object.name}.${node.property.name}`;
    const isReal =
      REAL_SOURCES.has(member) || (isReference(node, parent) && REAL_TIMERS.has(node.name));
    const advice = "use the injected clock or randomness";
    return isReal
      ? [violationAt(source, node, `${member || node.name} is not simulated: ${advice}`)]
      : [];
  });
};
