/** Log appends and startup recovery, on in-memory files. */

import {
  clusterId,
  diskId,
  initialConfiguration,
  type LogEntry,
  logIndex,
  nodeId,
} from "../../../src/model/types";
import { type OpenedStore, openStore } from "../../../src/store/directory/open-store";
import { MemoryFiles } from "../memory-files";
import { keep, type MicroBenchmark } from "../micro-benchmark";
import { entriesFrom } from "../sample-data";

const ENTRIES = 6_400;

const entries = entriesFrom(1, ENTRIES);
const founders = initialConfiguration(
  [1, 2, 3].map((id) => ({ id: nodeId(id), peerAddress: `127.0.0.1:908${id}`, diskId: null })),
);

function openTestStore(files: MemoryFiles): OpenedStore {
  return openStore(files, {
    nodeId: nodeId(1),
    clusterId: clusterId("micro"),
    founders,
    generateDiskId: () => diskId("disk"),
    onDurable: () => {},
    onFatal: (error) => {
      throw error;
    },
  });
}

const splitIntoBatches = (size: number): readonly (readonly LogEntry[])[] =>
  Array.from({ length: ENTRIES / size }, (_, at) => entries.slice(at * size, (at + 1) * size));

function appendAll(batches: readonly (readonly LogEntry[])[], files: MemoryFiles): void {
  const { store } = openTestStore(files);
  for (const batch of batches) {
    store.append(batch, { generation: 0, commitIndex: logIndex(0) });
    files.settle();
  }
}

const append = (size: number): MicroBenchmark => {
  const batches = splitIntoBatches(size);
  return {
    name: `log: append an entry in batches of ${size}`,
    operations: ENTRIES,
    prepare() {
      const files = new MemoryFiles();
      const { store } = openTestStore(files);
      return () => {
        for (const batch of batches) {
          store.append(batch, { generation: 0, commitIndex: logIndex(0) });
          files.settle();
        }
      };
    },
  };
};

const recover: MicroBenchmark = {
  name: "log: startup recovery, per entry",
  operations: ENTRIES,
  prepare() {
    const files = new MemoryFiles();
    appendAll(splitIntoBatches(64), files);
    return () => keep(openTestStore(files).recovered.entries.length);
  },
};

export default [append(1), append(64), recover];
