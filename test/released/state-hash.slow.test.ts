/**
 * Nodes compare state hashes, and a node whose hash differs from the majority's stops. A rolling
 * upgrade therefore needs the hashes of the previous release. The code of b00c708 computes the
 * expected values from the same archives: never update them from the current code.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { RETIRED_TTL_MS } from "../../src/model/lease";
import { clusterId, diskId, initialConfiguration, logIndex, nodeId } from "../../src/model/types";
import { backupFile, DataDirectory } from "../../src/platform/files";
import {
  type OpenedStore,
  openStore,
  type StoreOptions,
} from "../../src/store/directory/open-store";
import { KvProjection } from "../../src/store/kv/kv-projection";
import { loadSnapshot, type SnapshotSource } from "../../src/store/snapshots/snapshot-loader";
import { RELEASES, type Release, unpack } from "./releases";

/** Each text has the applied index, the state hash and the content hash. */
interface Hashes {
  /** Of nodes 1 to 3, at the snapshot and at the end of the log. */
  readonly nodes: readonly (readonly [snapshot: string, end: string])[];
  /** A restored cluster has the highest level, so a new level changes its state hash. */
  readonly restored: string;
}

const HASHES: Record<Release, Hashes> = {
  "30e57bf": {
    nodes: [
      ["601 7a6d16dff2461fcf b76447a3ad7dec0d", "798 e7d61f9ab667fcb3 db0732b463dca241"],
      ["700 304e600b5347ecf1 961816852e43e6b5", "798 e7d61f9ab667fcb3 db0732b463dca241"],
      ["501 53c87c69bd7d4f25 c130834d5a172dae", "798 e7d61f9ab667fcb3 db0732b463dca241"],
    ],
    restored: "1000000797 cdb01f649528b01e 478a7c31bcebdd9a",
  },
  "4782e54": {
    nodes: [
      ["79 f8a6ddb332648d40 ea32f54329855518", "147 301c51c671e4fc2f 5ae3ab4f05e6c209"],
      ["79 f8a6ddb332648d40 ea32f54329855518", "147 301c51c671e4fc2f 5ae3ab4f05e6c209"],
      ["79 f8a6ddb332648d40 ea32f54329855518", "146 2c1321f5ddb8620b 5ae3ab4f05e6c209"],
    ],
    restored: "1000000146 2c7299f321e41ec2 148da52a2854ecc3",
  },
  "1af1e7d": {
    nodes: [
      ["100 7ea68fdec571eb29 3caf9a048755e9a8", "189 e31f4184b49c8c01 5cd912b39462d8a7"],
      ["100 7ea68fdec571eb29 3caf9a048755e9a8", "189 e31f4184b49c8c01 5cd912b39462d8a7"],
      ["100 7ea68fdec571eb29 3caf9a048755e9a8", "188 e0ac16b238caf9a0 5cd912b39462d8a7"],
    ],
    restored: "1000000188 b12a6abfd95bc8af a798f6a6b60a7af4",
  },
  "4238fe7": {
    nodes: [
      ["133 3116dd961e8bcb7f f92757f259deff35", "256 686ad3041feb5d17 a8bee00e635f8941"],
      ["133 3116dd961e8bcb7f f92757f259deff35", "256 686ad3041feb5d17 a8bee00e635f8941"],
      ["133 3116dd961e8bcb7f f92757f259deff35", "253 54193144388dce1a a8bee00e635f8941"],
    ],
    restored: "1000000253 8555df7fba72ce02 dc4a4a1944cace08",
  },
  "1a09a4d": {
    nodes: [
      ["128 8322bdc23de9c00b 75b088b1dea86154", "248 97c15bda301591d5 ba7d0af3596c7c74"],
      ["128 8322bdc23de9c00b 75b088b1dea86154", "248 97c15bda301591d5 ba7d0af3596c7c74"],
      ["128 8322bdc23de9c00b 75b088b1dea86154", "245 ffa69a107c3573c8 ba7d0af3596c7c74"],
    ],
    restored: "1000000245 9c3b097bc7eccf10 700c0d983b9db05d",
  },
  cb4e5fd: {
    nodes: [
      ["144 6b4e9f062b62fb73 8c3f31a1ff9bea11", "290 0d8d88ed61a5a93e 4926923a7d39a957"],
      ["146 b5fd48ed030ecbc1 8c3f31a1ff9bea11", "290 0d8d88ed61a5a93e 4926923a7d39a957"],
      ["147 02343e9bcf843bae 8c3f31a1ff9bea11", "290 0d8d88ed61a5a93e 4926923a7d39a957"],
    ],
    restored: "1000000290 38d096c3eeb7d412 c04a7f29adc4dc6e",
  },
  b1bc7a9: {
    nodes: [
      ["129 3cc41e49b7a358c1 b5e13897d689a382", "247 a3c1102b28a34e03 d05873e662d6afc2"],
      ["129 3cc41e49b7a358c1 b5e13897d689a382", "246 a46588089213608d d05873e662d6afc2"],
      ["129 3cc41e49b7a358c1 b5e13897d689a382", "245 d09cfd0e1413c02d d05873e662d6afc2"],
    ],
    restored: "1000000245 779c96e9d786be26 ba9ca16dcbeb4f04",
  },
  "0270790": {
    nodes: [
      ["128 c6bc1c20a0f8b8c1 a686a7dabf41b275", "250 ee7f3bed4cf011ca 04015ce2f99a4207"],
      ["128 c6bc1c20a0f8b8c1 a686a7dabf41b275", "250 ee7f3bed4cf011ca 04015ce2f99a4207"],
      ["128 c6bc1c20a0f8b8c1 a686a7dabf41b275", "247 0384b2ba81b6ba7a 04015ce2f99a4207"],
    ],
    restored: "1000000247 1187a108356666dd 10d75efe8bce18e6",
  },
  "00b3146": {
    nodes: [
      ["129 3e08360c909942a4 80120552e01eaac0", "249 28c21003a5948000 f4e3fb286dbc6105"],
      ["129 3e08360c909942a4 80120552e01eaac0", "249 28c21003a5948000 f4e3fb286dbc6105"],
      ["129 3e08360c909942a4 80120552e01eaac0", "246 b0539f17600f8524 f4e3fb286dbc6105"],
    ],
    restored: "1000000246 813a72d7973265b3 74c8ba8bf47ad653",
  },
  "9db5eb1": {
    nodes: [
      ["128 312e39a8e504ca74 e4d494dd831551e6", "248 44e059bb29d6ee5a 56df90c5ef4d3c93"],
      ["128 312e39a8e504ca74 e4d494dd831551e6", "248 44e059bb29d6ee5a 56df90c5ef4d3c93"],
      ["128 312e39a8e504ca74 e4d494dd831551e6", "245 db045759cee47626 56df90c5ef4d3c93"],
    ],
    restored: "1000000245 d7b7fc90de47412e dac54891cb8db5ed",
  },
  "4766290": {
    nodes: [
      ["128 7c7e4e727441c013 46e218b6def05fdf", "248 42ad2e8ba848c494 a75e390e6bfeb36c"],
      ["128 7c7e4e727441c013 46e218b6def05fdf", "248 42ad2e8ba848c494 a75e390e6bfeb36c"],
      ["128 7c7e4e727441c013 46e218b6def05fdf", "245 f69a5a1863910a29 a75e390e6bfeb36c"],
    ],
    restored: "1000000245 ac737e8b42582f88 8babe5ff679d3f5d",
  },
  "4f4e4f4": {
    nodes: [
      ["129 f06b533803f4cad7 0604f467e0283812", "249 81b267253c9e3dae acdf5c4af3683619"],
      ["129 f06b533803f4cad7 0604f467e0283812", "249 81b267253c9e3dae acdf5c4af3683619"],
      ["129 f06b533803f4cad7 0604f467e0283812", "246 48fac293ee1bbdff acdf5c4af3683619"],
    ],
    restored: "1000000246 26a7d82554b182de f877889db554745f",
  },
  "7115b8d": {
    nodes: [
      ["128 2026b2b21ea9320d 4771feb18f07c4df", "249 c2832cf4259636d8 02a9b454552bc7d1"],
      ["128 2026b2b21ea9320d 4771feb18f07c4df", "248 03961915178b7bc2 02a9b454552bc7d1"],
      ["128 2026b2b21ea9320d 4771feb18f07c4df", "247 38cfb26bd9de0100 02a9b454552bc7d1"],
    ],
    restored: "1000000247 ae79d8d4bff19900 90c28cd39c90e8d2",
  },
  b00c708: {
    nodes: [
      ["141 879799c579b5efc8 90d2ec0829564158", "273 60292d63a973a2b6 9ff8465185571370"],
      ["142 5ebf6b69e8c0ba1f 90d2ec0829564158", "273 60292d63a973a2b6 9ff8465185571370"],
      ["142 5ebf6b69e8c0ba1f 90d2ec0829564158", "271 475777305cc2e83e 9ff8465185571370"],
    ],
    restored: "1000000271 e02e14457fbcd6e0 1501888be6d2bbf2",
  },
};
/** The named clusters have no snapshot. `b` has replaced itself, and so has a new ID. */
const NAMED_IDS = { a: 1, b: 4, c: 3 };
const NAMED_HASHES = [
  ["1af1e7d", "7 d245d29f26929a92 7111842584f699c3"],
  ["4238fe7", "7 248b16e978d7dedc 7111842584f699c3"],
  ["1a09a4d", "5 78d795f0e677f835 7111842584f699c3"],
  ["cb4e5fd", "7 0446e2aed526a6a3 7111842584f699c3"],
  ["b1bc7a9", "7 248b16e978d7dedc 7111842584f699c3"],
  ["0270790", "6 eff6a7671e258d15 7111842584f699c3"],
  ["00b3146", "6 eff6a7671e258d15 7111842584f699c3"],
  ["9db5eb1", "6 eff6a7671e258d15 7111842584f699c3"],
  ["4766290", "6 eff6a7671e258d15 7111842584f699c3"],
  ["4f4e4f4", "5 78d795f0e677f835 7111842584f699c3"],
  ["7115b8d", "7 248b16e978d7dedc 7111842584f699c3"],
  ["b00c708", "7 248b16e978d7dedc 7111842584f699c3"],
] as const;

const hashesOf = ({ projection }: OpenedStore): string =>
  `${projection.appliedIndex} ${projection.stateHash} ${projection.contentHash}`;

function applyLog(opened: OpenedStore): void {
  const { projection, store } = opened;
  const entries = store.read(logIndex(projection.appliedIndex + 1), store.lastIndex, 2 ** 30);
  for (const entry of entries) projection.apply(entry);
}

/** Gives retired leases the TTL and the deadline that they have in the backup. */
function undoRetirement({ projection }: OpenedStore, file: SnapshotSource): void {
  const backup = loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() });
  const { state } = projection;
  for (const lease of state.leases.all()) {
    if (lease.ttlMs !== RETIRED_TTL_MS) continue;
    const { deadlineMs, ttlMs } = backup.state.leases.get(lease.id);
    state.setLease({ ...lease, deadlineMs, ttlMs });
  }
}

async function withStore(
  path: string,
  options: Partial<StoreOptions>,
  check: (opened: OpenedStore) => void,
): Promise<void> {
  const opened = openStore(new DataDirectory(path), {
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

/** The tests of a release can share one copy, because each opens another directory. */
function unpackOnce(release: Release) {
  const data = { folder: "", [Symbol.dispose]() {} };
  beforeAll(async () => Object.assign(data, await unpack(release)));
  afterAll(() => data[Symbol.dispose]());
  return data;
}

describe.each([...RELEASES])("the data of %s hashes as in the last release", (release) => {
  const data = unpackOnce(release);
  test.each([1, 2, 3])("in the snapshot and the log of node %d", async (id) => {
    const [snapshot, end] = HASHES[release].nodes[id - 1];
    await withStore(join(data.folder, `d/${id}`), { nodeId: nodeId(id) }, (opened) => {
      expect(hashesOf(opened)).toBe(snapshot);
      applyLog(opened);
      expect(hashesOf(opened)).toBe(end);
    });
  });

  test("in the restored backup, apart from the leases that a restore retires", async () => {
    const id = clusterId("a".repeat(32));
    const founder = { id: nodeId(1), peerAddress: "127.0.0.1:1", diskId: null };
    const options = {
      clusterId: id,
      resolveClusterId: () => id,
      founders: initialConfiguration([founder]),
      restoreFrom: backupFile(join(data.folder, "backup.balsa")),
    };
    await withStore(join(data.folder, "restored"), options, (opened) => {
      undoRetirement(opened, options.restoreFrom);
      expect(hashesOf(opened)).toBe(HASHES[release].restored);
    });
  });
});

describe.each(NAMED_HASHES)("the named cluster of %s", (release, end) => {
  const data = unpackOnce(release);
  test.each(Object.entries(NAMED_IDS))("%s hashes as in the last release", async (name, id) => {
    await withStore(join(data.folder, "named", name), { nodeId: nodeId(id) }, (opened) => {
      applyLog(opened);
      expect(hashesOf(opened)).toBe(end);
    });
  });
});
