/** The set of all checks, derived from their names. */
import * as names from "./check-names";

export type CheckName = (typeof names)[keyof typeof names];

export const checkNames: readonly CheckName[] = Object.values(names);
