/**
 * A surface is a list of facts, one per line. Most are offers, such as a route or a flag, which a
 * later release must keep. The others are demands on a program, such as a required field or a type
 * that it must handle. A later release must not add a demand to something that was offered before.
 */
const SEPARATOR = " ! ";

/** `subject` is an offer of its own. */
export const demand = (subject: string, text: string): string => subject + SEPARATOR + text;

const subjectOf = (fact: string): string => fact.split(SEPARATOR, 1).join();
const wordsOf = (text: string): string[] => text.toLowerCase().match(/[a-z]\w*/g) ?? [];

/**
 * Leaves out the parts of routes and commands whose names `manual` never shows. The other facts
 * stay: the manual lists those names in full, or refers to the protocol that defines them.
 */
export function documentedFacts(facts: readonly string[], manual: string): string[] {
  const shown = new Set(wordsOf(manual));
  return facts.filter(
    (fact) =>
      !/^(route|command) /.test(fact) || wordsOf(subjectOf(fact)).every((word) => shown.has(word)),
  );
}

/** Returns the changes from `released` to `current` that can break a program. */
export function findBreaks(released: readonly string[], current: readonly string[]): string[] {
  const [before, after] = [new Set(released), new Set(current)];
  const gone = [...before.difference(after)].filter((fact) => !fact.includes(SEPARATOR));
  const demanded = [...after.difference(before)].filter((fact) => before.has(subjectOf(fact)));
  return [...gone.map((fact) => `gone: ${fact}`), ...demanded.map((fact) => `new: ${fact}`)];
}
