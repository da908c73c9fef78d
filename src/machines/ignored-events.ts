/**
 * Returns empty transitions for events that a state ignores on purpose. XState drops unhandled
 * events silently, so states list them explicitly and a test checks every state against every
 * event.
 */
export function ignoring<Type extends string>(
  ...types: readonly Type[]
): Record<Type, Record<string, never>> {
  return Object.fromEntries(types.map((type) => [type, {}])) as Record<Type, Record<string, never>>;
}
