/** The preview of `balsa recover` and a node never use a data directory at the same time. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeEntry } from "../../../src/codec/entries";
import { logIndex, term } from "../../../src/model/types";
import { DataDirectory } from "../../../src/platform/files";
import { recover } from "../../../src/program/recovery/recover";
import { StoreRig } from "../../store/store-rig";

const dataDirectory = mkdtempSync(join(tmpdir(), "balsa-preview-"));
const node = new DataDirectory(dataDirectory);

beforeAll(() => {
  const rig = new StoreRig();
  const opened = rig.open({ onDurable: () => {} });
  const entry = encodeEntry({ kind: "noop" }, { index: logIndex(1), term: term(1), timeMs: 1 });
  rig.vote(opened, 1);
  opened.store.append([entry], { generation: 0, commitIndex: logIndex(0) });
  rig.close(opened);
  for (const name of rig.disk.mount(rig.clock).list()) {
    const file = rig.disk.file(name);
    writeFileSync(join(dataDirectory, name), file.read(0, file.size));
  }
  startAndStopNode();
});
afterAll(() => rmSync(dataDirectory, { recursive: true }));

function startAndStopNode(): void {
  node.lock();
  node.unlock();
}

/** The preview runs until `probed` resolves. */
function preview(probed = Promise.resolve(null)): Promise<boolean> {
  const defaults = { nodeId: null, peerAddress: null, peerCertificate: null, isForced: false };
  return recover(
    new DataDirectory(dataDirectory),
    { ...defaults, dataDirectory, isConfirmed: false },
    { wallMs: 1, randomHex: "abcdef012345", probe: () => probed, print: () => {} },
  );
}

test("a preview refuses the directory of a running node", async () => {
  node.lock();
  const result = preview().finally(() => node.unlock());
  await expect(result).rejects.toMatchObject({ code: "data_locked" });
});

test("a running preview locks out a node, but not another preview", async () => {
  const probed = Promise.withResolvers<null>();
  const first = preview(probed.promise);
  expect(await preview()).toBe(false);
  expect(startAndStopNode).toThrow("is locked by");
  probed.resolve(null);
  expect(await first).toBe(false);
  expect(startAndStopNode).not.toThrow();
});
