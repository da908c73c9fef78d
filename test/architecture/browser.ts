/**
 * The dashboard page runs only in a browser. The node imports nothing from it, and it reaches nodes
 * only through the client's public API. Within it, `view` is pure, `live` fetches data, and
 * `panels` render.
 */
import { type ImportArrow, importsOf } from "./imports";
import { PLAYGROUND } from "./playground";
import { isReference } from "./purity";
import { type Rule, type Source, type Violation, violationAt, walk } from "./source";

export const PAGE = "src/ui/dashboard/";
const REPORT_PAGE = "src/ui/report/page/";

/** These only compute, so `view` may call them. */
const PURE_PACKAGES = ["diff"];
/** Imports that may be bundled into the page. */
const PACKAGES = new Set([
  "preact",
  "preact/hooks",
  "@preact/signals",
  ...PURE_PACKAGES,
  "uplot",
  "elkjs/lib/elk-api",
]);
/** The other page folders that each page folder may import. */
const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  view: [],
  live: ["view"],
  panels: ["view", "live"],
  page: ["live", "panels"],
};
/** The client, and the functions over it that the page shares with the command line. */
const CLIENT = new Set([
  "src/client/http/credential-rule",
  "src/client/index",
  "src/client/overview/find-queues",
  "src/client/overview/job-rows",
  "src/client/overview/log-entries",
  "src/client/overview/job-failures",
]);

const NODE_NAMES = new Set(["Bun", "process", "Buffer", "require"]);
/** Pure functions for JSON, names, durations, errors and rights, shared with the command line. */
const SHARED_FUNCTIONS = new Set([
  "src/base/control-characters",
  "src/base/search",
  "src/base/wording",
  "src/base/json/parts",
  "src/base/durations",
  "src/base/thrown",
  "src/client/admin/own-rights",
  "src/model/node-mentions",
]);
const BROWSER_NAMES = new Set([
  "Date",
  "EventSource",
  "crypto",
  "document",
  "fetch",
  "localStorage",
  "location",
  "performance",
  "requestAnimationFrame",
  "setInterval",
  "setTimeout",
  "window",
]);

const isType = ({ node }: ImportArrow) => node.importKind === "type" || node.exportKind === "type";

/** Returns `view` for `…/page/view/ring`, and `page` for a file directly in `page`. */
function folderOf(path: string): string {
  const [first = "", ...rest] = path.slice(PAGE.length).split("/");
  return rest.length > 0 ? first : "page";
}

/** Returns why the page may not use this import, or null if it is allowed. */
function whyForbidden(source: Source, arrow: ImportArrow): string | null {
  const folder = folderOf(source.path);
  const { specifier, target } = arrow;
  if (target === null) {
    if (isType(arrow) || PURE_PACKAGES.includes(specifier)) return null;
    if (!PACKAGES.has(specifier)) return `${specifier} is not among the packages of the page`;
    return folder === "view" ? "view is pure: it imports types of packages alone" : null;
  }
  if (SHARED_FUNCTIONS.has(target)) return null;
  if (CLIENT.has(target)) {
    return folder !== "view" || isType(arrow)
      ? null
      : "view is pure: it imports the client's types";
  }
  if (!target.startsWith(PAGE)) return "the page reaches the API through the client alone";
  const to = folderOf(target);
  const mayLook = to === folder || FOLDERS[folder]?.includes(to) === true;
  return mayLook ? null : `${folder} must not import ${to}`;
}

function namesAmiss(source: Source): readonly Violation[] {
  const isPure = folderOf(source.path) === "view";
  return walk(source.program).flatMap(({ node, parent }) => {
    const name = String(node.name);
    if (!isReference(node, parent)) return [];
    if (NODE_NAMES.has(name))
      return [violationAt(source, node, `${name} does not exist in a browser`)];
    if (isPure && BROWSER_NAMES.has(name)) {
      return [violationAt(source, node, `${name} is impure: view takes it as an input`)];
    }
    return [];
  });
}

/** The page imports only browser code, and only other pages import the page. */
export const pageIsIsolated: Rule = (source) => {
  const isOtherPage = [PLAYGROUND, REPORT_PAGE].some((page) => source.path.startsWith(page));
  if (!source.path.startsWith("src/") || isOtherPage) return [];
  const isOfPage = (target: string) => target.startsWith(PAGE) || target.startsWith(REPORT_PAGE);
  const arrows = importsOf(source);
  if (!source.path.startsWith(PAGE)) {
    return arrows
      .filter(({ specifier, target }) => isOfPage(target ?? "") || PACKAGES.has(specifier))
      .map(({ node }) => violationAt(source, node, "is for the page alone, which is bundled"));
  }
  const forbidden = arrows.flatMap((arrow) => {
    const reason = whyForbidden(source, arrow);
    return reason === null ? [] : [violationAt(source, arrow.node, reason)];
  });
  return [...forbidden, ...namesAmiss(source)];
};
