/** Bugs in client sessions. */
import { Repeats } from "../../../src/client/calls/repeats";
import { RetryState } from "../../../src/client/calls/retry-state";
import { Sessions } from "../../../src/client/calls/sessions";
import { SessionTable } from "../../../src/store/kv/sessions";
import { EXACTLY_ONCE, LOG_ORDER } from "../check-names";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

/**
 * The response to a session write is lost. With `timeoutMs` of a few seconds the client retries at
 * another node, by which time a cramped cluster has expired the session. With a short one, the
 * program retries with the reported key after another write.
 */
const losingResponse = (isCramped: boolean, timeoutMs: number): Script => ({
  setup: { isCramped },
  seedsMax: 1,
  play({ kit, run }) {
    const { programs, sessionWriters } = run;
    const leader = kit.leader();
    let isDone = false;
    programs.start("writer", async (host) => {
      const client = sessionWriters.client(host, leader, 2);
      await sessionWriters.write(client, 3000);
      await host.sleep(100);
      host.cut(leader, ["toClient"]);
      await sessionWriters.write(client, timeoutMs, async () => {
        host.heal();
        await sessionWriters.write(client, 3000);
      });
      isDone = true;
    });
    kit.until(() => isDone, 20_000);
    sessionWriters.check();
  },
});

/** A write is applied but its response is lost, and its repeat then reaches no node. */
const repeatInOutage: Script = {
  seedsMax: 1,
  play({ kit, run }) {
    const { programs, sessionWriters } = run;
    const leader = kit.leader();
    let isDone = false;
    programs.start("writer", async (host) => {
      const client = sessionWriters.client(host, leader, 2);
      await sessionWriters.write(client, 3000);
      host.cut(leader, ["toClient"]);
      await sessionWriters.write(client, 200, async () => {
        host.heal();
        programs.listening = [];
      });
      isDone = true;
    });
    kit.until(() => isDone, 20_000);
    programs.listening = null;
    sessionWriters.check();
  },
};

export const sessionMutants: readonly Mutant[] = [
  {
    id: "expired-session-reopened",
    bug: "A write to an expired session reopens it, so a retry is applied again.",
    source: "Raft thesis §6.3",
    caughtBy: [LOG_ORDER],
    patches: (countCall) => [
      replace<SessionTable["get"]>(
        SessionTable.prototype,
        "get",
        (get) =>
          function (this: SessionTable, id) {
            countCall();
            return (
              get.call(this, id) ?? { id, owner: null, usedAtMs: 0, useNumber: 0, slots: new Map() }
            );
          },
      ),
    ],
    script: losingResponse(true, 5000),
  },
  {
    id: "resent-under-new-key",
    bug: "After its session has expired, the client resends a write in doubt under a new key.",
    source: "ours: the client may only do so if no attempt can have been applied",
    caughtBy: [EXACTLY_ONCE],
    patches: (countCall) => [
      replace<RetryState["finalError"]>(
        RetryState.prototype,
        "finalError",
        (finalError) =>
          function (this: RetryState, last) {
            countCall();
            return last.code === "session_expired" ? last : finalError.call(this, last);
          },
      ),
    ],
    script: losingResponse(true, 5000),
  },
  {
    id: "slot-in-doubt-reused",
    bug: "The client reuses the slot of a write in doubt, which invalidates the reported key.",
    source: "ours: a slot's next write acknowledges the previous one",
    caughtBy: [EXACTLY_ONCE],
    patches: (countCall) => [
      replace<(slot: { session: { freeSlots: unknown[] } }, error: unknown) => unknown>(
        Sessions.prototype,
        "releaseAfterFailure",
        () => (slot, error) => {
          countCall();
          slot.session.freeSlots.push(slot);
          return error;
        },
      ),
    ],
    script: losingResponse(false, 200),
  },
  {
    id: "repeat-reports-not-applied",
    bug: "A repeat that reaches no node reports `not_applied`, although the write is applied.",
    source: "ours, up to 0.12.0",
    caughtBy: [EXACTLY_ONCE],
    patches: (countCall) => [
      replace<() => boolean>(Repeats.prototype, "isUnknown", () => () => {
        countCall();
        return false;
      }),
    ],
    script: repeatInOutage,
  },
];
