/** Rewrites a file so that each of its mutants can be enabled at run time. */
import type { Mutant } from "./sites";

interface Edit {
  readonly at: number;
  /** Orders the edits at one offset, so that nested expressions stay nested. */
  readonly order: number;
  readonly removedLength?: number;
  readonly text: string;
}

/** Returns the edits for `first` and the other mutants of the same statement or expression. */
function editsOf(first: Mutant, all: readonly Mutant[]): Edit[] {
  const { id, start, end, operator } = first;
  const open = (text: string): Edit => ({ at: start, order: 1 / (end - start), text });
  const close = (text: string): Edit => ({ at: end, order: -1 / (end - start), text });
  if (operator === undefined) return [open(`{ if (!__mutants.isDropped("${id}")) `), close(" }")];
  const replacements = all.map((mutant) => JSON.stringify([mutant.id, mutant.operator?.to]));
  return [
    open("__mutants.operate("),
    { at: operator.at, order: 0, removedLength: operator.from.length, text: "," },
    close(`, "${operator.from}", ${replacements.join(", ")})`),
  ];
}

/** Returns `text` with its `mutants` behind the switch at `switchPath`. Line numbers are kept. */
export function instrument(text: string, mutants: readonly Mutant[], switchPath: string): string {
  const edits = [...Map.groupBy(mutants, ({ start, end }) => `${start}-${end}`).values()]
    .flatMap((group) => (group[0] === undefined ? [] : editsOf(group[0], group)))
    .sort((a, b) => a.at - b.at || a.order - b.order);
  let result = `import * as __mutants from ${JSON.stringify(switchPath)}; `;
  let offset = 0;
  for (const edit of edits) {
    result += text.slice(offset, edit.at) + edit.text;
    offset = edit.at + (edit.removedLength ?? 0);
  }
  return result + text.slice(offset);
}
