/**
 * Prevents a deadlock when a call runs application code that calls the client again.
 *
 * A call normally waits for the earlier calls on its keys. Here, `get` would wait for `update`,
 * whose function waits for `get`:
 *
 *     client.update("a", async () => {   // depth 0
 *       await client.get("a");           // depth 1, because one function is around it
 *       return 1;
 *     });
 *
 * So `update` gets the bypass `{ deeperThan: 0 }`, which lets `get` overtake it. Calls of depth 0
 * still wait, and so keep their order. A waiting call inherits the bypass of the call that it waits
 * for. Otherwise, a `set("a")` that is queued between these two would block `get` instead.
 */

/** Describes the later calls that may overtake a call. */
export interface Bypass {
  /** All calls with a greater depth. */
  readonly deeperThan: number;
  /** All reads. It is set while a schema is slow, because that may be reading the same keys. */
  readonly reads: boolean;
}

/** Lets no call overtake, because none is nested this deeply. */
export const NO_BYPASS: Bypass = { deeperThan: 2 ** 20, reads: false };

/** Returns a bypass for the calls that either of the two allows. */
export const unionOf = (one: Bypass, other: Bypass): Bypass => ({
  deeperThan: Math.min(one.deeperThan, other.deeperThan),
  reads: one.reads || other.reads,
});
