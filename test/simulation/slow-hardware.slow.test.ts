/** Clusters with default flags on the slowest hardware that the manual promises to support. */
import { describe, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { defaultWindow } from "../../src/machines/raft/progress";
import { ENROLLMENT, LEARNERS_PROMOTED, PROGRESS } from "../checker/check-names";
import { applyConditions, DEFAULT_TIMING, MEGABIT, recoveryDelayMs } from "../checker/conditions";
import { areVoters } from "../checker/liveness/named-nodes";
import { demandService } from "../checker/liveness/slow-hardware";
import { compact } from "../checker/mutants/lagging";
import { onRequest, playScript, type Script } from "../checker/mutants/script";
import {
  failOver,
  type Hardware,
  onSlowHardware,
  promoteUnderWrites,
  twoCandidates,
} from "../checker/mutants/slow-hardware";
import type { Setup } from "../checker/scenario";
import { inspect } from "../support/inspect";

const HARDWARE: Readonly<Record<string, Hardware>> = {
  "syncs of 5 s": { syncMs: 5000 },
  "round trips of 1 s": { roundTripMs: 1000 },
  "links of 1 Mbit/s": { bytesPerMs: MEGABIT },
};
const SOON_MS = 10_000;
/** It compresses to three chunks of a snapshot. */
const NOISE = createHash("shake256", { outputLength: 600_000 }).digest("base64");
const snapshots = { ...onRequest, chunksMax: defaultWindow.snapshotChunksMax };

function play(hardware: Hardware, setup: Partial<Setup>, steps: Script["play"]): void {
  const script = onSlowHardware(hardware, 3, steps);
  playScript({ ...script, setup: { ...script.setup, ...setup } }, "slow", {});
}

describe.each(Object.entries(HARDWARE))("with %s", (_, hardware) => {
  test.each([3, 5])("%i nodes elect, catch up by snapshot, commit and read", (nodes) => {
    play(hardware, { nodes, snapshots }, (stage) => {
      const { kit, run } = stage;
      applyConditions(kit.cluster, null);
      const leader = kit.leader();
      const [laggard] = kit.others(leader);
      kit.kill(laggard);
      kit.set("large", NOISE).wait();
      kit.run(1000);
      compact(kit, leader);
      // A sudden rise of the latency is a silence, which would cause an election.
      for (let roundTripMs = 250; roundTripMs < (hardware.roundTripMs ?? 0); roundTripMs += 250) {
        applyConditions(kit.cluster, { fromMs: 0, roundTripMs });
        kit.run(1000);
      }
      applyConditions(kit.cluster, run.scenario.setup.conditions);
      const { currentTerm, snapshot } = inspect(leader).context;
      kit.boot(laggard);
      demandService(run, kit.nodes, 1, SOON_MS);
      expect(inspect(laggard).context).toMatchObject({ currentTerm, snapshot });
      failOver(stage);
      demandService(run, kit.others(leader), 1, SOON_MS);

      // The backoff does not outlast the slow period.
      applyConditions(kit.cluster, null);
      kit.run(hardware.roundTripMs ?? 0);
      kit.boot(leader);
      kit.until(() => kit.isAgreed, SOON_MS);
      const frozen = kit.leader();
      kit.pause(frozen);
      const isReplaced = () => kit.cluster.leader() !== frozen;
      stage.demand(PROGRESS, isReplaced, 2 * DEFAULT_TIMING.electionTimeoutMs);
    });
  });

  test("a learner is promoted under steady writes", () => {
    play(hardware, {}, (stage) => {
      demandService(stage.run, stage.kit.nodes, 1, SOON_MS);
      promoteUnderWrites(stage, 200);
    });
  });

  test("a named node replaces its lost disk", () => {
    play(hardware, { naming: { hosts: 3 } }, ({ demand, kit, run }) => {
      const [wiped] = kit.others(kit.leader());
      kit.cluster.act(() => wiped.wipe());
      kit.boot(wiped);
      const boundMs = SOON_MS + recoveryDelayMs(run.scenario.setup);
      demand(ENROLLMENT, () => areVoters(run, kit.nodes), boundMs);
    });
  });
});

test("a learner that is much slower than the voters is promoted only when writes pause", () => {
  play({ syncMs: 1200, hosts: [4] }, {}, ({ demand, kit, run }) => {
    const on = kit.leader();
    kit.addMember(kit.join(), { timeoutMs: 30_000 }).wait();
    for (let writes = 0; writes < 100; writes++) {
      kit.set("key", `${writes}`, { on }).wait();
      kit.run(200);
    }
    expect(run.configuration.learners).toHaveLength(1);
    demand(LEARNERS_PROMOTED, () => areVoters(run, kit.nodes), SOON_MS);
  });
});

test("both followers forward 1 MB at 1 Mbit/s without an election", () => {
  play({ bytesPerMs: MEGABIT }, {}, ({ kit }) => {
    const leader = kit.leader();
    const { currentTerm } = inspect(leader).context;
    const writes = kit
      .others(leader)
      .map((on) => kit.set("key", `${on.id}`.repeat(1e6), { on, timeoutMs: 30_000 }));
    for (const write of writes) write.wait();
    expect(inspect(leader).context.currentTerm).toBe(currentTerm);
  });
});

test("two candidates with syncs of 5 s need only one term", () => {
  playScript(twoCandidates, "3", {});
});

test.each(["1", "10"])("the backoff outlasts leaders that never commit (seed %s)", (seed) => {
  const hardware = { syncMs: 1200, roundTripMs: 600 };
  const script = onSlowHardware(hardware, 5, (stage) => failOver(stage, 35_000));
  playScript(script, seed, {});
});

test("a renewal may take as long as its caller allows", () => {
  play({ syncMs: 5000 }, {}, ({ kit }) => {
    const results: unknown[] = [];
    const { renewals } = inspect(kit.leader());
    kit.set("key", "occupies the disks");
    kit.run(100);
    renewals.renew([1n], { timeoutMs: 15_000 }, (result) => results.push(result));
    kit.until(() => results.length > 0, 16_000);
    expect(results).toEqual([[0]]);
  });
});

/** Two programs compete for a lock, and each holds it for a TTL. Returns what they observe. */
function competeForLock(syncMs: number, ttlMs: number, timeoutMs: number): string[] {
  const events: string[] = [];
  play({ syncMs }, {}, ({ demand, kit, run }) => {
    const holders: (() => void)[] = [];
    let finished = 0;
    const work = async () => {
      events.push("acquired");
      await new Promise<void>((release) => holders.push(release));
      events.push("done");
    };
    for (const name of ["first", "second"]) {
      run.programs.start(name, async (host) => {
        const client = host.createClient({ timeoutMs });
        await client.lock("slow", work, { ttlMs }).catch(({ code }) => events.push(code));
        finished++;
      });
    }
    for (const turn of [0, 1]) {
      demand(PROGRESS, () => holders.length > turn, 3 * timeoutMs);
      kit.run(ttlMs);
      holders[turn]();
    }
    demand(PROGRESS, () => finished === 2, timeoutMs);
  });
  return events;
}

test.each([
  [1200, 15_000],
  [5000, 60_000],
])("with syncs of %i ms, a lock with a TTL of %i ms is kept and passed on", (syncMs, ttlMs) => {
  expect(competeForLock(syncMs, ttlMs, ttlMs)).toEqual(["acquired", "done", "acquired", "done"]);
});

test.each([1, 2, 3])("on fast hardware, frozen node %i delays a renewal by 2 s at most", (id) => {
  play({}, {}, ({ demand, kit, run }) => {
    const ttlMs = 30_000;
    let lease: { remainingMs(): number } | undefined;
    run.programs.start("holder", async (host) => {
      lease = await host.createClient({ timeoutMs: ttlMs }).lease({ ttlMs });
    });
    kit.until(() => lease !== undefined);
    kit.run(ttlMs / 3 - 600);
    kit.pause(kit.node(id));
    demand(PROGRESS, () => lease.remainingMs() > 0.8 * ttlMs, 600 + 2000 + 100);
  });
});
