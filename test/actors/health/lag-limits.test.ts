/** The exact limits at which a node counts as lagging, as caught up, and as without a leader. */
import { expect, test } from "bun:test";
import {
  defaultLagLimits,
  LEADERLESS_TIMEOUTS_MAX,
  ReplicationLag,
} from "../../../src/actors/health/replication-lag";
import { FakeClock } from "../../support/fake-clock";

const { caughtUpLagMsMax, lagMsMax } = defaultLagLimits;
const ELECTION_TIMEOUT_MS = 1000;

function following() {
  const clock = new FakeClock();
  const projection = { appliedIndex: 0, appliedTerm: 1 };
  const host = { context: { currentTerm: 1 } };
  const settings = { limits: defaultLagLimits, electionTimeoutMs: ELECTION_TIMEOUT_MS };
  const lag = new ReplicationLag({ clock, host, projection, ...settings });
  const state = () => (lag.isLagging ? "lagging" : lag.isCaughtUp ? "caught up" : "catching up");
  const hear = (afterMs: number, commitIndex: number) => {
    clock.advance(afterMs);
    lag.onLeaderCommit(commitIndex);
    return state();
  };
  const apply = (index: number) => {
    projection.appliedIndex = index;
    lag.onApplied();
    return state();
  };
  return { apply, hear, host, lag };
}

test("a node lags once an entry has waited too long, until one is applied soon enough", () => {
  const { apply, hear } = following();
  expect([hear(0, 1), apply(1)]).toEqual(["catching up", "caught up"]);
  expect([hear(0, 2), hear(lagMsMax, 3), hear(1, 3)]).toEqual([
    "caught up",
    "caught up",
    "lagging",
  ]);
  apply(2);
  hear(caughtUpLagMsMax + 1, 4);
  expect(apply(3)).toBe("lagging");
  hear(caughtUpLagMsMax, 5);
  expect(apply(4)).toBe("caught up");
});

test("a node must catch up again after a long silence, with an entry of the current term", () => {
  const { apply, hear, host, lag } = following();
  const silenceMs = LEADERLESS_TIMEOUTS_MAX * ELECTION_TIMEOUT_MS;
  expect([hear(0, 0), hear(silenceMs, 1), apply(1)]).toEqual(Array(3).fill("caught up"));
  host.context.currentTerm++;
  expect([hear(silenceMs + 1, 2), apply(2)]).toEqual(["catching up", "catching up"]);
  hear(0, 1);
  expect(lag.leaderCommit).toBe(2);
});
