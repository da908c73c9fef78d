/** Checks that concurrent transfers preserve the total while leaders are killed. */
import { describe, expect, test } from "bun:test";
import { revision } from "../../../src/model/types";
import { calmNetwork } from "../../../src/simulation/network/network";
import { checkLiveness } from "../../checker/liveness/liveness";
import { playScript, type Script } from "../../checker/mutants/script";
import { Bank } from "../../checker/workloads/bank";

const SEEDS = 1;
/** Elections make the work per round vary, so rounds are added until the minimums are reached. */
const ROUNDS_MIN = 3;
const ROUNDS_MAX = 5;
/** Time between leader kills, and until a killed leader restarts. */
const LEADER_MS = 600;
const DOWN_MS = 200;
/** How many revisions a compaction leaves. */
const KEPT = 200;
/** Minimum for the test to be meaningful. */
const TRANSFERS_MIN = 150;
const AUDITS_MIN = 15;

describe("bank transfers while leaders are killed", () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    test(`preserve the total at every revision, seed ${seed}`, () => {
      const script: Script = {
        seedsMax: 1,
        setup: {
          nodes: 3,
          network: { ...calmNetwork, delayMsMean: 1 },
          snapshots: {
            entries: 100,
            intervalMs: 500,
            logBytesMin: 10_000,
            blockBytes: 512,
            chunkBytes: 2000,
            chunksMax: 2,
          },
        },
        play({ kit, run }) {
          const bank = new Bank(run);
          kit.until(() => run.past.isKeptOn(kit.leader()));
          run.cluster.act(() => bank.open());
          for (let round = 0; round < ROUNDS_MAX; round++) {
            const isEnough = bank.transfers > TRANSFERS_MIN && bank.audits > AUDITS_MIN;
            if (round >= ROUNDS_MIN && isEnough) break;
            kit.run(LEADER_MS);
            const leader = kit.leader();
            if (round % 2 === 0) kit.kill(leader);
            else kit.losePower(leader);
            kit.run(DOWN_MS);
            kit.boot(leader);
            const kept = revision(Math.max(0, run.past.revisionAt(1) - KEPT));
            const command = { op: "compact", idempotencyKey: null, revision: kept } as const;
            const next = kit.leader();
            run.cluster.act(() => run.clients.write(round, next, command, LEADER_MS));
          }
          bank.close();
          checkLiveness(run);
          run.past.checkHistory();
          expect(bank.transfers).toBeGreaterThan(TRANSFERS_MIN);
          expect(bank.audits).toBeGreaterThan(AUDITS_MIN);
        },
      };
      playScript(script, `bank ${seed}`, {});
    });
  }
});
