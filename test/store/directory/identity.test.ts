import { describe, expect, test } from "bun:test";
import { crc32 } from "../../../src/base/crc32";
import { RECORD_HEADER_BYTES } from "../../../src/codec/byte-writer";
import { packFields } from "../../../src/codec/field-types";
import { StartupError } from "../../../src/model/errors";
import { clusterId, diskId, initialConfiguration, nodeId } from "../../../src/model/types";
import { PREAMBLE_BYTES } from "../../../src/store/directory/data-files";
import { HARD_STATE_FILE } from "../../../src/store/directory/hard-state";
import {
  IDENTITY_FILE,
  recordAddressChange,
  writeIdentity,
} from "../../../src/store/directory/identity";
import type { StoreOptions } from "../../../src/store/directory/open-store";
import { SnapshotRig } from "../snapshots/snapshot-rig";
import { founders, StoreRig } from "../store-rig";

const PAYLOAD_OFFSET = PREAMBLE_BYTES + RECORD_HEADER_BYTES;

function startupError(rig: StoreRig, options: Partial<StoreOptions>): StartupError {
  try {
    rig.open(options);
  } catch (error) {
    if (error instanceof StartupError) return error;
    throw error;
  }
  return expect.unreachable();
}

/** A directory that was started once and closed. */
function founded(): StoreRig {
  const rig = new StoreRig();
  rig.close(rig.open());
  return rig;
}

describe("the identity", () => {
  test("is written on the first start and read on later ones", () => {
    const rig = new StoreRig();
    const first = rig.open({ generateDiskId: () => diskId("drawn") });
    expect(first.identity).toMatchObject({ nodeId: 1, clusterId: "c", diskId: "drawn", founders });
    rig.close(first);
    const later = rig.open({ clusterId: null, founders: null, generateDiskId: expect.unreachable });
    expect(later.identity).toEqual({ ...first.identity, incarnation: later.identity.incarnation });
    rig.close(later);
    const reversed = initialConfiguration(founders.voters.toReversed());
    expect(rig.open({ founders: reversed }).identity.founders).toEqual(founders);
  });

  test("requires a cluster on the first start", () => {
    expect(startupError(new StoreRig(), { clusterId: null })).toMatchObject({
      code: "bad_flag",
      message: "/simulated/ is empty: its first start needs --cluster, or --join",
    });
    expect(startupError(new StoreRig(), { founders: null }).code).toBe("bad_flag");
  });

  test("rejects a different node ID and explains the fix", () => {
    expect(startupError(founded(), { nodeId: nodeId(2) })).toMatchObject({
      code: "wrong_node",
      message: expect.stringContaining("start with --id 1 or use another --data directory"),
    });
  });

  test("rejects a different cluster ID", () => {
    expect(startupError(founded(), { clusterId: clusterId("other") })).toMatchObject({
      code: "wrong_cluster",
      message: expect.stringContaining("--cluster-token"),
    });
  });

  test("keeps the original founders when the flags change", () => {
    const resolveClusterId = () => clusterId("c");
    const moved = initialConfiguration([
      { id: nodeId(1), peerAddress: "moved:9081", diskId: null },
    ]);
    const claimed = { clusterId: clusterId("of the moved"), founders: moved, resolveClusterId };
    expect(founded().open(claimed).identity).toMatchObject({ clusterId: "c", founders });
  });

  test("releases the directory lock after a mismatch", () => {
    const rig = founded();
    startupError(rig, { nodeId: nodeId(2) });
    rig.open();
  });

  test("stops the node if any byte is corrupt", () => {
    const length = founded().disk.file(IDENTITY_FILE).size;
    for (let byte = 0; byte < length; byte++) {
      const rig = founded();
      rig.disk.flipBit(IDENTITY_FILE, byte);
      expect(() => rig.open()).toThrow(/identity\.balsa/);
    }
  });

  test("is read as not restored if the file has no backup checksum", () => {
    const opened = founded().open();
    expect(opened.identity.restoredFrom).toBe(null);
  });

  test("stores the peer addresses, with or without a backup", () => {
    const peerPort = { listen: "0.0.0.0:9081", configured: "kv1.example:9081" };
    const rig = new StoreRig();
    rig.close(rig.open({ peerPort }));
    const later = rig.open({ peerPort: { listen: "h:1", configured: "h:1" } });
    expect(later.identity).toMatchObject({ ...peerPort, restoredFrom: null });
    rig.close(later);
    writeIdentity(rig.disk.mount(rig.clock), { ...later.identity, restoredFrom: 7 });
    expect(rig.open().identity).toMatchObject({ ...peerPort, restoredFrom: 7 });
  });

  test("keeps the founding seed of the first start, and checks the token with it", () => {
    const resolveClusterId = (_, origin) => clusterId(`c${origin}`);
    const claim = (foundingSeed: number) => {
      return { clusterId: clusterId(`c${foundingSeed}`), foundingSeed, resolveClusterId };
    };
    const rig = new StoreRig();
    rig.close(rig.open(claim(2 ** 32)));
    const later = rig.open(claim(2 ** 48));
    expect(later.identity).toMatchObject({ foundingSeed: 2 ** 32, restoredFrom: null });
    rig.close(later);
    const otherToken = { ...claim(2 ** 32), resolveClusterId: () => clusterId("other") };
    expect(startupError(rig, otherToken).code).toBe("wrong_cluster");
  });

  test("stores a changed listen address", () => {
    const rig = new StoreRig();
    const first = rig.open({ peerPort: { listen: "h:1", configured: "h:1" } });
    rig.close(first);
    recordAddressChange(rig.disk.mount(rig.clock), first.identity, "h:2");
    const { incarnation: _, ...stored } = first.identity;
    const later = rig.open().identity;
    expect(later).toMatchObject({ ...stored, listen: "h:2", configured: null });
  });

  test("has null addresses if the file has none", () => {
    const rig = founded();
    const unknown = { listen: null, configured: null };
    expect(rig.open().identity).toMatchObject(unknown);
    const restored = new StoreRig();
    const first = restored.open();
    restored.close(first);
    const { nodeId, clusterId, diskId } = first.identity;
    const members = founders.voters.flatMap(({ id, peerAddress }) => [id, peerAddress]);
    const written = (...later: number[]) =>
      packFields([nodeId, clusterId, diskId, founders.voters.length, ...members, ...later]);
    const payloadOf = (restoredFrom: number | null) => {
      const fileSystem = restored.disk.mount(restored.clock);
      writeIdentity(fileSystem, { ...first.identity, ...unknown, restoredFrom });
      return restored.disk.file(IDENTITY_FILE).read(0, 4096).subarray(PAYLOAD_OFFSET);
    };
    expect(payloadOf(null)).toEqual(written());
    expect(payloadOf(7)).toEqual(written(7));
    expect(restored.open().identity).toMatchObject({ ...unknown, restoredFrom: 7 });
  });

  test.each([
    [["hard-state"]],
    [["log"]],
    [["snapshot"]],
    [["hard-state", "log"]],
    [["hard-state", "snapshot"]],
    [["log", "snapshot"]],
    [["hard-state", "log", "snapshot"]],
  ])("stops the node if it is missing although %j remain", (kept) => {
    const rig = new SnapshotRig();
    rig.open();
    rig.append(3);
    rig.takeSnapshot();
    rig.close();
    const isKept = (name: string) => kept.some((prefix) => name.startsWith(prefix));
    for (const name of rig.disk.list()) if (!isKept(name)) rig.disk.lose(name);
    const remaining = rig.disk.list();
    expect(() => rig.open()).toThrow(/missing although a log or vote/);
    expect(rig.disk.list()).toEqual(remaining);
  });

  test("is created again if no log, vote or snapshot remains", () => {
    const rig = founded();
    rig.disk.lose(IDENTITY_FILE);
    rig.disk.lose(HARD_STATE_FILE);
    expect(rig.open().identity.incarnation).toBe(1);
  });

  test("reports a file from a later version without changing it", () => {
    const rig = founded();
    const preamble = rig.disk.file(IDENTITY_FILE).read(0, 16);
    const view = new DataView(preamble.buffer);
    view.setUint32(8, 2);
    view.setUint32(12, crc32(preamble.subarray(0, 12)));
    rig.disk.file(IDENTITY_FILE).write(0, preamble);
    expect(startupError(rig, {})).toMatchObject({
      code: "data_unreadable",
      message: expect.stringContaining("has format 2, this version of Balsa reads 1"),
    });
  });
});
