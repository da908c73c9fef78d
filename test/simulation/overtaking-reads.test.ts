/** The checks accept a read that correctly overtakes an unfinished entry. */
import { expect, test } from "bun:test";
import { playScript } from "../checker/mutants/script";
import { duringDelete, readVia } from "../checker/mutants/unfinished-entries";

test.each(["rest", "etcd"] as const)(
  "a read of another key through %s completes before any node has finished the entry",
  (via) => {
    const script = duringDelete("old-", (stage) => {
      const { kit, run } = stage;
      const revision = kit.leader().running?.projection.revision;
      readVia(via)(stage);
      kit.until(() => run.clients.ends.has("ok through an API"));
      for (const { running } of run.cluster.nodes) {
        expect(running?.projection.revision).toBe(revision);
      }
    });
    playScript(script, "1", {});
  },
);
