/**
 * Nodes compare state hashes, and a node whose hash differs from the majority's stops. A rolling
 * upgrade therefore needs the hashes of the previous release. The code of 4782e54 computed the
 * expected values from the same archive: never update them from the current code.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterId, diskId, initialConfiguration, logIndex, nodeId } from "../../src/model/types";
import { backupFile, DataDirectory } from "../../src/platform/files";
import {
  type OpenedStore,
  openStore,
  type StoreOptions,
} from "../../src/store/directory/open-store";

const AT_SNAPSHOT = { index: 79, state: "f8a6ddb332648d40", content: "ea32f54329855518" };
const AT_END = { index: 146, state: "2c1321f5ddb8620b", content: "5ae3ab4f05e6c209" };
const RESTORED_CONTENT = "148da52a2854ecc3";

const folder = mkdtempSync(join(tmpdir(), "balsa-released-"));

beforeAll(async () => {
  const bytes = readFileSync(join(import.meta.dir, "4782e54.tar.zst"));
  await new Bun.Archive(Bun.zstdDecompressSync(bytes)).extract(folder);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function withStore(
  path: string,
  options: Partial<StoreOptions>,
  check: (opened: OpenedStore) => void,
): Promise<void> {
  const opened = openStore(new DataDirectory(join(folder, path)), {
    nodeId: nodeId(1),
    clusterId: null,
    founders: null,
    generateDiskId: () => diskId("disk"),
    onDurable: () => {},
    onFatal: (error) => {
      throw error;
    },
    ...options,
  });
  try {
    check(opened);
  } finally {
    await new Promise<void>((resolve) => opened.store.close(resolve));
  }
}

test.each([1, 2, 3])("the snapshot and the log of node %d hash as in 4782e54", (id) =>
  withStore(`d/${id}`, { nodeId: nodeId(id) }, ({ projection, store }) => {
    const hashes = () => ({
      index: projection.appliedIndex,
      state: projection.stateHash,
      content: projection.contentHash,
    });
    expect(hashes()).toEqual(AT_SNAPSHOT);
    const entries = store.read(logIndex(AT_SNAPSHOT.index + 1), logIndex(AT_END.index), 2 ** 30);
    for (const entry of entries) projection.apply(entry);
    expect(hashes()).toEqual(AT_END);
  }),
);

// The state hash also covers the command level, and a restored cluster has a higher one now.
test("the contents of the restored backup hash as in 4782e54", () => {
  const id = clusterId("a".repeat(32));
  const options = {
    clusterId: id,
    resolveClusterId: () => id,
    founders: initialConfiguration([{ id: nodeId(1), peerAddress: "127.0.0.1:1", diskId: null }]),
    restoreFrom: backupFile(join(folder, "backup.balsa")),
  };
  return withStore("restored", options, ({ projection }) => {
    expect(projection.contentHash).toBe(RESTORED_CONTENT);
  });
});
