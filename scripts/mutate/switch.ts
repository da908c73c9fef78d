/** Instrumented code calls this module, which decides at run time which mutants are enabled. */

const OPERATORS = {
  "===": (left, right) => left === right,
  "!==": (left, right) => left !== right,
  "<": (left, right) => left < right,
  "<=": (left, right) => left <= right,
  ">": (left, right) => left > right,
  ">=": (left, right) => left >= right,
  "+": (left, right) => left + right,
  "-": (left, right) => left - right,
  left: (left) => left,
} satisfies Record<string, (left: number, right: number) => unknown>;

/** A binary operator. `left` ignores its right operand. */
export type Operator = keyof typeof OPERATORS;

/** Starts a line of a test's output that names a mutant that has taken effect. */
export const EFFECT_MARK = "mutant took effect: ";

let enabled: ReadonlySet<string> = new Set();
let onEffect: (id: string) => void = () => {};

/** Enables these mutants only. `listener` is called whenever one of them takes effect. */
export function enable(ids: readonly string[], listener: (id: string) => void): void {
  enabled = new Set(ids);
  onEffect = listener;
}

/** Whether to skip the statement that mutant `id` drops. */
export function isDropped(id: string): boolean {
  if (!enabled.has(id)) return false;
  onEffect(id);
  return true;
}

/** Applies `operator`, or the replacement of an enabled mutant if its result differs. */
export function operate(
  left: number,
  right: number,
  operator: Operator,
  ...replacements: readonly (readonly [id: string, operator: Operator])[]
): unknown {
  const original = OPERATORS[operator](left, right);
  for (const [id, replacement] of replacements) {
    if (!enabled.has(id)) continue;
    const mutated = OPERATORS[replacement](left, right);
    if (mutated === original) continue;
    onEffect(id);
    return mutated;
  }
  return original;
}
