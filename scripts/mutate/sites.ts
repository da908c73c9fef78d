/** Finds every mutant that the three mechanical changes can produce, and draws a sample. */
import { createHash } from "node:crypto";
import { basename } from "node:path";
import { type Source, type SyntaxNode, walk } from "../../test/architecture/source";
import type { Operator } from "./switch";

/** One mechanical change to one file. */
export interface Mutant {
  /** Depends on the file's name and the line's text, so it survives edits of other lines. */
  readonly id: string;
  readonly path: string;
  readonly line: number;
  readonly kind: "flip" | "bound" | "drop";
  /** The change, for people to read. */
  readonly change: string;
  /** Offsets of the changed statement or expression in the file. */
  readonly start: number;
  readonly end: number;
  /** The replaced operator and its offset. Absent if a statement is dropped. */
  readonly operator?: { readonly at: number; readonly from: Operator; readonly to: Operator };
}

type Site = Omit<Mutant, "id" | "path" | "line">;

const FLIPPED: Partial<Record<string, Operator>> = {
  "===": "!==",
  "!==": "===",
  "<": ">=",
  "<=": ">",
  ">": "<=",
  ">=": "<",
};
const OFF_BY_ONE: Partial<Record<string, Operator>> = {
  "<": "<=",
  "<=": "<",
  ">": ">=",
  ">=": ">",
};
const EXITS = ["ReturnStatement", "ThrowStatement", "BreakStatement", "ContinueStatement"];
const EXCERPT_LENGTH_MAX = 90;

const hash = (text: string): string => createHash("sha256").update(text).digest("hex");
const rangeOf = (node: SyntaxNode) => ({ start: node.start as number, end: node.end as number });

function excerpt(code: string): string {
  const line = code.replace(/\s+/g, " ");
  return line.length > EXCERPT_LENGTH_MAX ? `${line.slice(0, EXCERPT_LENGTH_MAX)}…` : line;
}

function operatorSites(node: SyntaxNode, text: string): Site[] {
  const { start, end } = rangeOf(node);
  const from = node.operator as Operator;
  const right = node.right as SyntaxNode;
  const leftEnd = rangeOf(node.left as SyntaxNode).end;
  const gap = /^(?:[\s)]|\/\/.*|\/\*[\s\S]*?\*\/)*/.exec(text.slice(leftEnd, end))?.[0] ?? "";
  const code = excerpt(text.slice(start, end));
  const site = (kind: Site["kind"], to: Operator | undefined): Site[] => {
    if (to === undefined) return [];
    const change = to === "left" ? `${code}: without ${from} 1` : `${code}: ${from} becomes ${to}`;
    return [{ kind, change, start, end, operator: { at: leftEnd + gap.length, from, to } }];
  };
  const addsOne = ["+", "-"].includes(from) && right.type === "NumericLiteral" && right.value === 1;
  return [...site("flip", FLIPPED[from]), ...site("bound", addsOne ? "left" : OFF_BY_ONE[from])];
}

/** Returns the statement that can be dropped at `node`: a call, an assignment or an early exit. */
function droppableAt(node: SyntaxNode): SyntaxNode | undefined {
  if (node.type === "ExpressionStatement") {
    const callee = (node.expression as SyntaxNode).callee as SyntaxNode | undefined;
    return callee?.type === "Super" ? undefined : node;
  }
  if (node.type !== "IfStatement") return undefined;
  const branch = node.consequent as SyntaxNode;
  const last = branch.type === "BlockStatement" ? (branch.body as SyntaxNode[]).at(-1) : branch;
  return last !== undefined && EXITS.includes(last.type) ? last : undefined;
}

function sitesAt(node: SyntaxNode, text: string): Site[] {
  if (node.type === "BinaryExpression") return operatorSites(node, text);
  const statement = droppableAt(node);
  if (statement === undefined) return [];
  const { start, end } = rangeOf(statement);
  return [{ kind: "drop", change: `drop ${excerpt(text.slice(start, end))}`, start, end }];
}

/** Returns all mutants of `sources`. */
export function mutantsOf(sources: readonly Source[]): Mutant[] {
  const occurrences = new Map<string, number>();
  return sources.flatMap(({ path, lines, program }) => {
    const text = lines.join("\n");
    const sites = walk(program).flatMap(({ node }) => sitesAt(node, text));
    return sites.map((site) => {
      const line = text.slice(0, site.start).split("\n").length;
      const key = [basename(path), lines[line - 1]?.trim(), site.change].join("\n");
      const occurrence = occurrences.get(key) ?? 0;
      occurrences.set(key, occurrence + 1);
      return { id: hash(`${key}\n${occurrence}`).slice(0, 10), path, line, ...site };
    });
  });
}

/** Draws `count` mutants uniformly without replacement, and returns them in their given order. */
export function draw(mutants: readonly Mutant[], seed: string, count: number): Mutant[] {
  const ranks = mutants.map(({ id }) => hash(`${seed}\n${id}`));
  const drawn = new Set(ranks.toSorted().slice(0, count));
  return mutants.filter((_, index) => drawn.has(ranks[index] ?? ""));
}
