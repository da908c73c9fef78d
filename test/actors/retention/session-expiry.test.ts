/** A node must not report an expired session for a write that it may already have had applied. */
import { expect, test } from "bun:test";
import { simulate } from "../../../src/simulation";

const UNKNOWN_SESSION = "bs1-9-AAAAAAAAAAA.0.1";

function start() {
  const sim = simulate({ seed: "session expiry", nodes: 3, streams: true });
  const leader = sim.leader();
  sim.run(1000);
  const [follower] = sim.others(leader);
  const write = () =>
    sim.set("key", "text", { on: follower, timeoutMs: 60_000, idempotencyKey: UNKNOWN_SESSION });
  return { leader, sim, write };
}

test("a write that was forwarded once is refused", () => {
  expect(start().write().wait()).toMatchObject({ kind: "refused", reason: "sessionExpired" });
});

test("a write that was forwarded again after a lost response has an unknown outcome", () => {
  const { leader, sim, write } = start();
  for (const other of sim.others(leader)) sim.cut(leader, other);
  const written = write();
  sim.until(() => written.isAnswered);
  expect(written.error).toMatchObject({
    code: "outcome_unknown",
    message: "the session expired during the request",
  });
});
