/** Rules for line width, function length, file names and type safety. */
import { childrenOf, type Rule, type Source, type SyntaxNode, violationAt, walk } from "./source";

export const FUNCTION_LINES_MAX = 60;
export const LINE_COLUMNS_MAX = 100;

/** The rules for function length and strict types apply here, but not to tests and scripts. */
const STRICT_FOLDERS = ["src/", "bench/"];
const isStrict = ({ path }: Source) => STRICT_FOLDERS.some((folder) => path.startsWith(folder));

/** Its functions only construct and connect modules, so they grow with the number of modules. */
const WIRING_FILE = "src/actors/node-parts.ts";

const FUNCTIONS = new Set([
  "FunctionDeclaration",
  "FunctionExpression",
  "ArrowFunctionExpression",
  "ObjectMethod",
  "ClassMethod",
  "ClassPrivateMethod",
]);

/** Limits the line width. */
export const linesAreNarrow: Rule = ({ path, lines }) =>
  lines.flatMap((text, at) => {
    const columns = [...text].length;
    return columns <= LINE_COLUMNS_MAX
      ? []
      : [{ path, line: at + 1, message: `${columns} columns: wrap it at ${LINE_COLUMNS_MAX}` }];
  });

/** Counts the lines of the functions nested in `node`, excluding their first lines. */
function linesOfNested(node: SyntaxNode): readonly number[] {
  return childrenOf(node).flatMap((child) => {
    if (!FUNCTIONS.has(child.type)) return linesOfNested(child);
    const { start, end } = child.loc;
    return Array.from({ length: end.line - start.line }, (_, at) => start.line + 1 + at);
  });
}

/** Limits the function length. Nested functions are counted separately. */
export const functionsAreShort: Rule = (source) => {
  if (!isStrict(source) || source.path === WIRING_FILE) return [];
  return walk(source.program).flatMap(({ node }) => {
    if (!FUNCTIONS.has(node.type)) return [];
    const { start, end } = node.loc;
    const own = end.line - start.line + 1 - new Set(linesOfNested(node)).size;
    return own <= FUNCTION_LINES_MAX
      ? []
      : [violationAt(source, node, `this function has ${own} lines of its own: split it`)];
  });
};

/** Returns how a syntax node bypasses the type checker, or null. */
function typeEscape(node: SyntaxNode): string | null {
  if (node.type === "TSAnyKeyword") return "`any`: use a specific type, or `unknown`";
  if (node.type === "TSNonNullExpression") return "`!`: handle the missing case, or assert it";
  if (node.definite === true) return "`!:`: initialize it";
  return null;
}

function suppression(text: string): string | null {
  if (/@ts-(ignore|expect-error|nocheck)/.test(text)) return "a silenced type error: fix it";
  const justified = text.includes("Justification:");
  if (text.includes("biome-ignore") && !justified) return 'a suppression without "Justification:"';
  return null;
}

/** Forbids constructs that bypass the type checker. */
export const noTypeEscapes: Rule = (source) => {
  if (!isStrict(source)) return [];
  const inCode = walk(source.program).flatMap(({ node }) => {
    const message = typeEscape(node);
    return message === null ? [] : [violationAt(source, node, message)];
  });
  const inComments = source.comments.flatMap(({ line, text }) => {
    const message = suppression(text);
    return message === null ? [] : [{ path: source.path, line, message }];
  });
  return [...inCode, ...inComments];
};

const KEBAB_CASE = /^[a-z0-9]+(-[a-z0-9]+)*(\.[a-z0-9]+(-[a-z0-9]+)*)*$/;
const GENERIC_NAME = /(^|[-./])(utils?|helpers?|managers?|misc|common)([-./]|$)/;

/** Requires a file name that identifies one concept. */
export const fileNamesAreSpecific: Rule = ({ path }: Source) => {
  const violation = (message: string) => [{ path, line: 1, message }];
  if (GENERIC_NAME.test(path)) return violation("the name is too generic: name the subject");
  if (!path.split("/").every((part) => KEBAB_CASE.test(part))) return violation("use kebab-case");
  return [];
};
