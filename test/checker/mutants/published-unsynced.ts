import { DURABLE_IMAGE, SNAPSHOT_MATCHES_LOG } from "../check-names";
import type { Mutant } from "./mutant";
import { filesThrough, fileWith } from "./wrapped-files";

const isSnapshot = (name: string): boolean => name.startsWith("snapshot-");

export const publishedUnsynced: Mutant = {
  id: "published-unsynced",
  bug: "A snapshot is published before it is synced, and the log is truncated up to it.",
  source: "ClickHouse/ClickHouse#111339, hashicorp/consul#3362",
  caughtBy: [SNAPSHOT_MATCHES_LOG, DURABLE_IMAGE],
  ports: (countCall) => ({
    wrapFiles: (files) =>
      filesThrough(files, (file, name) =>
        isSnapshot(name)
          ? fileWith(file, {
              startDataSync(done) {
                countCall();
                // As long as a sync takes, but of another file.
                files.open("nothing.tmp", { create: true }).startDataSync(done);
              },
            })
          : file,
      ),
  }),
};
