/** An invariant was violated. The simulation stops at the event that violated it. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
  constructor(
    /** The invariant's ID and name, such as "I1 election safety". */
    readonly invariant: string,
    readonly detail: string,
  ) {
    super(`${invariant}: ${detail}`);
  }
}
