import { failedSync } from "../actions/failed-sync";
import { ACKNOWLEDGED_IS_DURABLE } from "../check-names";
import type { Mutant } from "./mutant";
import { filesThrough, fileWith } from "./wrapped-files";

export const syncRetried: Mutant = {
  id: "sync-retried",
  bug: "A failed sync is retried, and the retry's success is trusted.",
  source: "cockroachdb/cockroach#37102, tikv/raft-engine#131",
  caughtBy: [ACKNOWLEDGED_IS_DURABLE],
  ports: (countCall) => ({
    wrapFiles: (files) =>
      filesThrough(files, (file) =>
        fileWith(file, {
          startDataSync(done) {
            file.startDataSync((error) => {
              if (error === null) done(null);
              else {
                countCall();
                file.startDataSync(done);
              }
            });
          },
        }),
      ),
  }),
  // What the failed sync should have saved is lost, and acknowledged all the same.
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      const [victim] = kit.others(kit.leader());
      if (victim === undefined) throw new Error("three nodes");
      kit.run(1000);
      failedSync.perform(run, { node: victim.id, file: "log-", downMs: DOWN_MS }, 0);
      kit.set("key", "kept").wait();
      kit.run(2 * DOWN_MS);
    },
  },
};

/** Until the victim would be started again. Units: ms. */
const DOWN_MS = 500;
