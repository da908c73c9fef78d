/**
 * Which values can be the bound of `gt` or `lt`. The store orders values by their bytes, so 9
 * follows 10, and -2 follows -1. Nodes and the client both check this, because nodes of earlier
 * releases accept any bound.
 */

/** Numbers sort against 0 and 1 as their text does. `1` precedes `1.0`, which only `lt` notices. */
const NUMERIC_BOUNDS = { gt: /^[01](\.0+)?$/, lt: /^[01]$/ };

/** Explains why the JSON text `bound` cannot be ordered, or returns null if it can. */
export function describeUnorderedBound(relation: "gt" | "lt", bound: string): string | null {
  if (!hasNumber(JSON.parse(bound)) || NUMERIC_BOUNDS[relation].test(bound.trim())) return null;
  return (
    `${relation} orders values as text, so 9 follows 10, and its value can have no number but 0 ` +
    "or 1; read the key, compare it in your program and require its mod_revision, or pass a " +
    "string if all values have the same length"
  );
}

const hasNumber = (part: unknown): boolean =>
  typeof part === "object" && part !== null
    ? Object.values(part).some(hasNumber)
    : typeof part === "number";
