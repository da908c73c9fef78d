/** Real named nodes report flags that would do harm later. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { balsa } from "../harness/command";
import { NamedNodes } from "../harness/named-nodes";

test(
  "nodes report another token, a shared API address, and backups inside the data directory",
  () =>
    NamedNodes.run(async (nodes) => {
      const why = async (name: string) =>
        (await balsa([], ["why", "--endpoints", nodes.urlOf(name)])).out;
      // The name of this directory starts with that of a's data directory.
      nodes.flagsOf = () => ["--backup-to", join(nodes.folder, "all-backups")];
      nodes.start("ab");
      await nodes.settled("ab");
      expect(await why("a")).not.toContain("! flags");
      await nodes.stop("b");
      nodes.flagsOf = () => [
        ...["--cluster-token", "other", "--backup-to", join(nodes.folder, "b", "backups")],
        ...["--advertise-api", `127.0.0.1:${nodes.portsOf("a").api}`],
      ];
      nodes.start("b", "ab");
      await nodes.ready("b");
      await nodes.logs("a", "has another --cluster-token");
      const report = await why("a");
      expect(report).toContain("node b has another --cluster-token");
      expect(report).toContain("node b has another --backup-to");
      expect(report).toContain("node b advertises the same API address");
      expect(await why("b")).toContain("--backup-to is inside the data directory");
    }),
  200_000,
);
