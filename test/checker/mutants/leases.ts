/** Bugs in which leases expire too early or too late. */

import { encodeCommand } from "../../../src/codec/commands";
import { decodeEntryCommand, encodeEntry } from "../../../src/codec/entries";
import type { CommandResult } from "../../../src/model/command";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import type { LogEntry } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { inspect } from "../../support/inspect";
import { CLUSTER_TIME, LEASES, LEASES_EXPIRE, LOG_ORDER } from "../check-names";
import type { LeaseHolderOptions } from "../workloads/lease-holders";
import type { Mutant } from "./mutant";
import type { Stage } from "./script";

const TTL_MS = 3000;
/** A slower disk would stall the writes, which pauses the cluster time. */
const SLOW_SYNC_MS = 800;

/** A client holds a lease at the leader, which it can always reach. */
function hold({ kit, run }: Stage, overrides: Partial<LeaseHolderOptions>): void {
  kit.until(() => (kit.leader().running?.projection.level ?? 0) >= HISTORY_LEVEL);
  const whole = { ttlMs: TTL_MS, keys: 1, renewals: 0, isGivenBack: false };
  run.cluster.act(() => run.leaseHolders.add(kit.leader(), { ...whole, ...overrides }));
}

const leads = ({ running }: SimulatedNode): boolean =>
  Boolean(running?.actor.raft.context.leadership);

const timeMsOf = ({ running }: SimulatedNode): number =>
  running === null ? 0 : inspect(running.actor).time.timeMs;

export const leaseMutants: readonly Mutant[] = [
  {
    id: "renewal-acknowledged-early",
    bug: "A renewal is acknowledged before it is committed, and is lost with the leader.",
    source: "ours: etcd renews in the leader's memory",
    caughtBy: [LEASES],
    ports: (countCall) => ({
      changeActor(actor, projection) {
        const { renewals } = inspect(actor);
        const renew = renewals.renew.bind(renewals);
        renewals.renew = (leases, options, settle) => {
          countCall();
          renew(leases, options, () => {});
          settle(leases.map((lease) => projection.leases.get(lease)?.ttlMs ?? 0));
        };
      },
    }),
    script: {
      seedsMax: 1,
      play(stage) {
        const { kit } = stage;
        hold(stage, { renewals: 5 });
        kit.run(TTL_MS / 2);
        kit.isolate(kit.leader());
        kit.run(2 * TTL_MS);
      },
    },
  },
  {
    id: "renewed-lease-expires",
    bug: "A lease expires although it was renewed after the leader proposed the expiry.",
    source: "ours: the time in the log determines expiry",
    caughtBy: [LOG_ORDER],
    ports: (countCall) => ({
      makeProjection: (limits) =>
        new (class extends KvProjection {
          override apply(entry: LogEntry): CommandResult | null {
            const command = entry.kind === "command" ? decodeEntryCommand(entry) : null;
            if (command?.op !== "revoke" || !command.isExpiry) return super.apply(entry);
            countCall();
            const always = encodeCommand({ ...command, isExpiry: false });
            return super.apply(encodeEntry({ kind: "command", command: always }, entry));
          }
        })(limits),
    }),
    // The renewal is appended but uncommitted when the leader checks for expiry.
    script: {
      seedsMax: 1,
      play({ kit, run: { programs } }) {
        kit.until(() => (kit.leader().running?.projection.level ?? 0) >= HISTORY_LEVEL);
        const leader = kit.leader();
        programs.start("late-renewer", async (host) => {
          const { leases } = programs.client(host, leader);
          const { lease } = await leases.grant(TTL_MS);
          await host.sleep(TTL_MS - SLOW_SYNC_MS / 4);
          for (const { disk } of kit.nodes) disk.syncDelayMs = () => SLOW_SYNC_MS;
          await leases.renew(lease);
        });
        kit.run(2 * TTL_MS);
      },
    },
  },
  {
    id: "new-leader-resets-leases",
    bug: "A new leader resets every lease to its full TTL.",
    source: "etcd: the behavior of its lessor",
    caughtBy: [LEASES_EXPIRE],
    ports: (countCall) => ({
      changeActor(actor, { leases }) {
        const { raft } = inspect(actor);
        const takeDue = leases.takeDue.bind(leases);
        const leading = { term: 0, sinceMs: 0 };
        leases.takeDue = function* (nowMs, how) {
          const { term } = raft.roleStatus;
          if (term !== leading.term) Object.assign(leading, { term, sinceMs: nowMs });
          countCall();
          return (yield* takeDue(nowMs, how)).filter(
            (id) => nowMs - leading.sinceMs >= (leases.get(id)?.ttlMs ?? 0),
          );
        };
      },
    }),
    script: {
      seedsMax: 1,
      play(stage) {
        const { kit, run } = stage;
        hold(stage, {});
        kit.run((2 * TTL_MS) / 3);
        const old = kit.leader();
        kit.kill(old);
        kit.leader({ except: [old] });
        kit.run(200);
        run.leaseHolders.checkExpired();
      },
    },
  },
  {
    id: "time-advances-without-leader",
    bug: "Cluster time advances without a leader, expiring leases that cannot be renewed.",
    source: "ours: leases do not expire while there is no quorum",
    caughtBy: [CLUSTER_TIME],
    ports: (countCall) => ({
      changeActor(actor) {
        const { time } = inspect(actor);
        const { clock } = inspect(actor);
        const confirmed = { timeMs: 0, atMs: 0 };
        const onLeaderConfirmation = time.onLeaderTime.bind(time);
        const begin = time.begin.bind(time);
        time.onLeaderTime = (timeMs, term) => {
          Object.assign(confirmed, { timeMs, atMs: clock.nowMs() });
          onLeaderConfirmation(timeMs, term);
        };
        time.begin = (term, last) => {
          countCall();
          const timeMs = Math.max(last.timeMs, confirmed.timeMs + clock.nowMs() - confirmed.atMs);
          begin(term, { ...last, timeMs });
        };
      },
    }),
    script: {
      seedsMax: 1,
      play({ kit }) {
        const old = kit.leader();
        // From then on, the leader sends the cluster time.
        kit.until(() => (old.running?.projection.level ?? 0) >= HISTORY_LEVEL);
        kit.set("key", "before").wait();
        kit.run(500);
        kit.kill(old);
        kit.leader({ except: [old] });
        kit.set("key", "after").wait();
      },
    },
  },
  {
    id: "highest-time-adopted",
    bug: "Nodes adopt the highest time received, so an isolated leader moves time ahead.",
    source: "ours: the current leader determines the time",
    caughtBy: [CLUSTER_TIME],
    ports: (countCall) => ({
      changeActor(actor) {
        const { time } = inspect(actor);
        const onLeaderConfirmation = time.onLeaderTime.bind(time);
        time.onLeaderTime = (timeMs, term) => {
          countCall();
          onLeaderConfirmation(Math.max(time.timeMs, timeMs), term);
        };
      },
    }),
    // The isolated leader's time advances, while the leaderless majority's does not.
    script: {
      seedsMax: 1,
      play({ kit }) {
        const old = kit.leader();
        kit.until(() => (old.running?.projection.level ?? 0) >= HISTORY_LEVEL);
        kit.set("key", "before").wait();
        kit.isolate(old);
        kit.leader({ except: [old] });
        kit.heal();
        kit.until(() => kit.isAgreed);
        kit.transfer(old).wait();
        kit.set("key", "after").wait();
      },
    },
  },
  {
    id: "time-of-unaccepted-leader",
    bug: "A new leader resumes from the time of a leader whose entries it never accepted.",
    source: "ours: time is counted along one log",
    firstSeed: 16,
    caughtBy: [CLUSTER_TIME],
    ports: (countCall) => ({
      changeActor(actor) {
        const { time } = inspect(actor);
        const begin = time.begin.bind(time);
        time.begin = (term, last) => {
          countCall();
          begin(term, { ...last, timeMs: Math.max(last.timeMs, time.timeMs) });
        };
      },
    }),
    // Two logs end with different entries. The node with the earlier time hears from the other.
    script: {
      seedsMax: 1,
      play({ kit }) {
        const ahead = kit.leader();
        kit.until(() => (ahead.running?.projection.level ?? 0) >= HISTORY_LEVEL);
        kit.set("key", "before").wait();
        kit.run(5000);
        kit.isolate(ahead);
        kit.set("key", "lost", { on: ahead });
        // A restart makes a node forget the time since its last entry.
        for (const node of kit.others(ahead)) {
          kit.kill(node);
          kit.boot(node);
        }
        const behind = kit.leader({ except: [ahead] });
        kit.partition([ahead], [behind]);
        kit.until(() => !leads(ahead) && !leads(behind));
        kit.heal();
        kit.isolate(behind);
        kit.until(() => leads(ahead));
        kit.heal();
        kit.partition([ahead, behind], kit.others(ahead, behind));
        const timeMs = timeMsOf(ahead);
        kit.until(() => timeMsOf(behind) >= timeMs);
        kit.heal();
        kit.isolate(ahead);
        kit.until(() => leads(behind));
        kit.set("key", "after").wait();
      },
    },
  },
];
