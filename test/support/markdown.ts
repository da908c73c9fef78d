/** Markdown pages as GitHub shows them: where their links lead, and the headings to link to. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { projectRoot } from "../architecture/source";

/** The text of a page of the project. */
export const readPage = (path: string) => readFileSync(join(projectRoot, path), "utf8");

/** What is shown as code links nowhere, and its comments are no headings. */
const withoutFences = (text: string) => text.replace(/^```.*?^```$/gms, "");

/** The places that `text` links to, its images included. */
export function linksIn(text: string): readonly string[] {
  const found = withoutFences(text).matchAll(/\]\(([^)\s]+)\)|\ssrc="([^"]+)"/g);
  return [...found].map(([, link, image]) => link ?? image ?? "");
}

/** Returns the anchors of the headings in `text`. */
export function anchorsIn(text: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const [, heading = ""] of withoutFences(text).matchAll(/^#{1,6} (.+)$/gm)) {
    const shown = heading.replace(/\]\([^)]*\)/g, "");
    const plain = shown.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, "");
    const name = plain.trim().replaceAll(" ", "-");
    let anchor = name;
    for (let count = 1; anchors.has(anchor); count++) anchor = `${name}-${count}`;
    anchors.add(anchor);
  }
  return anchors;
}

/** Whether a link on the page `from` points to an existing file and heading. */
export function linkResolves(from: string, link: string): boolean {
  if (link.includes("://")) return true;
  const [file = "", anchor] = link.split("#");
  const path = file === "" ? from : join(dirname(from), file);
  if (!existsSync(join(projectRoot, path))) return false;
  return anchor === undefined || anchorsIn(readPage(path)).has(anchor);
}

/** The first code block of a page in this language. Throws if there is none. */
export function codeBlockOf(path: string, language: string): string {
  const block = readPage(path).split(`\`\`\`${language}\n`)[1]?.split("```")[0];
  if (block === undefined) throw new Error(`${path} has no ${language} block`);
  return block;
}

/** The code after the comment `// example: NAME` on a page. Throws if there is none. */
export function exampleOf(path: string, name: string): string {
  const code = readPage(path).split(`// example: ${name}\n`)[1]?.split("```")[0];
  if (code === undefined) throw new Error(`${path} has no example "${name}"`);
  return code;
}

/** The TypeScript examples of the README and the manual, each with the line of its fence. */
export function allExamples(): readonly { page: string; line: number; code: string }[] {
  const pages = ["README.md", ...new Bun.Glob("{docs,examples}/**/*.md").scanSync(projectRoot)];
  return pages.flatMap((page) => {
    const text = readPage(page);
    return [...text.matchAll(/^ *```(?:ts|typescript)\b.*\n([\s\S]*?)^ *```/gm)].map((match) => ({
      page,
      line: text.slice(0, match.index).split("\n").length,
      code: match[1] ?? "",
    }));
  });
}
