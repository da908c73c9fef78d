/** Backups and etcd snapshots in compressed files and archives. */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createGunzip, deflateSync, gzipSync, zstdCompressSync } from "node:zlib";
import { runToEnd } from "../../../src/base/sliced";
import { StartupError } from "../../../src/model/errors";
import {
  ARCHIVE_ENTRIES_MAX,
  CHUNK_BYTES,
  decompress,
} from "../../../src/platform/packing/members";
import { listTar } from "../../../src/platform/packing/tar";
import { unpack } from "../../../src/platform/packing/unpack";
import { verifyBackup } from "../../../src/program/recovery/backups";
import { SnapshotDamagedError } from "../../../src/store/ports";
import { fileOf, writeSnapshot } from "../../api/etcd/snapshot/files";
import { foldOf, snapshotOf } from "../../store/snapshots/snapshot-rig";
import { hasImplementation, hasPrograms } from "../../support/requirements";
import { seededRandom } from "../../support/seeded-random";

const root = mkdtempSync(join(tmpdir(), "balsa-packed-"));
afterAll(() => rmSync(root, { recursive: true }));

const store = foldOf(50);
const backup = Buffer.from(snapshotOf(store).bytes);
const snapshot = writeSnapshot(runToEnd(store.openImage(0)));
const text = Buffer.from("{}");

async function verify(bytes: Uint8Array) {
  const path = join(root, "saved");
  writeFileSync(path, bytes);
  const { keys, revision } = await verifyBackup(path, {}, () => {});
  return { keys, revision };
}
const expected = { keys: store.size, revision: store.revision };

/** Runs an archiver in a folder with these files, and returns what it wrote to `../archive.out`. */
function pack(command: string, files: Readonly<Record<string, Uint8Array>>): Buffer {
  const cwd = join(mkdtempSync(join(root, "pack-")), "files");
  for (const [name, bytes] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), bytes);
  }
  expect(Bun.spawnSync(["sh", "-c", command], { cwd }).exitCode).toBe(0);
  return readFileSync(join(cwd, "../archive.out"));
}
const TAR = "tar cf ../archive.out .";
const ZIP = "zip -qr ../archive.out .";

describe("a compressed file", () => {
  const inHalves = (compress: (bytes: Buffer) => Buffer) => (bytes: Buffer) =>
    Buffer.concat([compress(bytes.subarray(0, 99)), compress(bytes.subarray(99))]);
  test.each<[string, (bytes: Buffer) => Buffer]>([
    ["gzip", (bytes) => gzipSync(bytes)],
    ["gzip in several members", inHalves(gzipSync)],
    ["zlib", (bytes) => deflateSync(bytes)],
    ["zstd", (bytes) => zstdCompressSync(bytes)],
    ["zstd in several frames", inHalves(zstdCompressSync)],
    ["three layers", (bytes) => gzipSync(gzipSync(gzipSync(bytes)))],
  ])("is restored: %s", async (_, compress) => {
    for (const file of [backup, snapshot]) expect(await verify(compress(file))).toEqual(expected);
  });

  test("is restored if it has bbolt's magic number where a snapshot does", async () => {
    // zstd copies data that it cannot compress, so a real file can have the magic number there.
    const skippableFrame = Buffer.from(snapshot.subarray(0, 32));
    skippableFrame.writeUInt32LE(0x184d2a50, 0);
    skippableFrame.writeUInt32LE(24, 4);
    const file = Buffer.concat([skippableFrame, zstdCompressSync(snapshot)]);
    expect(await verify(file)).toEqual(expected);
  });

  test("in a pipe is not called damaged", async () => {
    const path = join(root, "pipe");
    expect(Bun.spawnSync(["mkfifo", path]).exitCode).toBe(0);
    // Without a writer, opening the pipe would block.
    await using _writer = await open(path, "r+");
    await expect(verifyBackup(path, {}, () => {})).rejects.toThrow("is a pipe; save it to a file");
  });

  test.each<[RegExp, Uint8Array]>([
    [/does not read xz; unpack/, Buffer.from("fd377a585a000004", "hex")],
    [/does not read bzip2/, Buffer.from("BZh91AY&SY")],
    [/does not read lz4/, Buffer.from("04224d186440", "hex")],
    [/does not read age encryption/, Buffer.from("age-encryption.org/v1\n")],
    [/does not read OpenSSL encryption/, gzipSync("Salted__12345678")],
    [/gzip: unexpected end/, gzipSync(snapshot).subarray(0, -20)],
    [/gzip: it contains no backup/, gzipSync(Buffer.alloc(1 << 20))],
    [/neither a backup nor an etcd snapshot/, Buffer.alloc(600, "unknown packing")],
    [/packed over 3 times/, gzipSync(gzipSync(gzipSync(gzipSync(backup))))],
  ])("is refused: %p", (cause, bytes) => expect(verify(bytes)).rejects.toThrow(cause));

  test("that is cut off fails for a reader that starts after the decoder has failed", async () => {
    const decoder = createGunzip({ chunkSize: CHUNK_BYTES });
    const chunks = decompress(fileOf(gzipSync(text).subarray(0, -10)), decoder);
    await new Promise((resolve) => decoder.once("close", resolve));
    await expect(Array.fromAsync(chunks)).rejects.toThrow("unexpected end");
  });

  test("is restored from S3", async () => {
    const fetch = () => new Response(gzipSync(snapshot));
    await using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
    const environment = {
      S3_ENDPOINT: server.url.origin,
      S3_ACCESS_KEY_ID: "test",
      S3_SECRET_ACCESS_KEY: "test",
    };
    const found = await verifyBackup("s3://bucket/etcd.db.gz", environment, () => {});
    expect(found).toMatchObject(expected);
  });

  test("stops at the size limit, and leaves nothing behind", async () => {
    const folder = mkdtempSync(join(root, "scratch-"));
    let [closed, largest] = [0, 0];
    const file = {
      ...fileOf(zstdCompressSync(Buffer.alloc(32 << 20))),
      [Symbol.asyncDispose]: async () => void closed++,
    };
    const unpacking = unpack(file, {
      folder,
      bytesMax: 1 << 20,
      isBackup: (start) => start[0] === 0,
      checkNames() {},
      onProgress: (bytes) => {
        largest = bytes;
      },
    });
    await expect(unpacking).rejects.toThrow("more than the 1048576 bytes allowed");
    expect([closed, largest, readdirSync(folder)]).toEqual([1, 1 << 20, []]);
  });
});

const hasGnuTar = hasImplementation(["tar", "--version"], "tar (GNU tar)");

describe.if(hasGnuTar && hasPrograms({ zip: "zip" }))("an archive", () => {
  const files = { "a.rkestate": text, [`backup/${"n".repeat(150)}`]: snapshot, z: gzipSync(text) };
  test.each([
    TAR,
    "tar czf ../archive.out --format=pax .",
    ZIP,
    "zip -qr0 ../archive.out .",
    "zip -qr -fz ../archive.out .",
    "zip -qr - . | cat > ../archive.out",
  ])("is restored from its only snapshot: %s", async (command) => {
    expect(await verify(pack(command, files))).toEqual(expected);
  });

  test.each([TAR, ZIP])("may be followed by padding: %s", async (command) => {
    const padded = Buffer.concat([pack(command, files), Buffer.alloc(700, "padding")]);
    expect(await verify(padded)).toEqual(expected);
  });

  test("may have tar headers without the ustar magic after the first", async () => {
    const first = pack("tar cf ../archive.out --format=ustar text", { text }).subarray(0, 1024);
    const rest = pack("tar cf ../archive.out --format=v7 backup", { backup });
    expect(await verify(Buffer.concat([first, rest]))).toEqual(expected);
  });

  test("may end with pax attributes, unless they are cut off", async () => {
    const entries = pack("tar -b 1 -cf ../archive.out .", { backup }).subarray(0, -1024);
    const pax = pack("tar cf ../archive.out --format=pax *", { ["n".repeat(150)]: text });
    const archive = Buffer.concat([entries, pax.subarray(0, 1024), Buffer.alloc(1024)]);
    expect(await verify(archive)).toEqual(expected);
    await expect(verify(archive.subarray(0, -1536))).rejects.toThrow("tar: it is cut off");
  });

  test("may have a zip comment, even one that is cut off", async () => {
    const archive = pack(`echo nightly backup | ${ZIP} -z`, { backup });
    expect(await verify(archive)).toEqual(expected);
    expect(await verify(archive.subarray(0, -5))).toEqual(expected);
  });

  test("is listed without reading the data of its files", async () => {
    const file = fileOf(pack(TAR, { a: Buffer.alloc(1 << 20), b: Buffer.alloc(1 << 20) }));
    let bytes = 0;
    const read = (at: number, length: number) => {
      bytes += length;
      return file.read(at, length);
    };
    expect((await listTar({ ...file, read })).map(({ name }) => name)).toContain("./b");
    expect(bytes).toBeLessThan(1 << 16);
  });

  test("with damage names the cause", async () => {
    const [tar, zip] = [pack(TAR, { backup }), pack(ZIP, { backup })];
    await expect(verify(tar.subarray(0, 700))).rejects.toThrow("tar: it is cut off");
    await expect(verify(zip.subarray(0, -9))).rejects.toThrow("zip: it is cut off");
    await expect(verify(tar.fill("x", 0, 1))).rejects.toThrow("a header has the wrong checksum");
    const entry = zip.lastIndexOf("PK\x01\x02");
    await expect(verify(zip.fill(0, entry + 16, entry + 20))).rejects.toThrow("checksum is wrong");
    await expect(verify(zip.fill(0, entry, entry + 4))).rejects.toThrow("its directory is damaged");
  });

  test("with endless pax attributes is refused", () => {
    const archive = pack("tar cf ../archive.out --format=pax *", { ["n".repeat(150)]: text });
    const endless = Buffer.concat(Array(ARCHIVE_ENTRIES_MAX + 1).fill(archive.subarray(0, 1024)));
    return expect(listTar(fileOf(endless))).rejects.toThrow(`over ${ARCHIVE_ENTRIES_MAX} entries`);
  });

  test("may hold other packed files beside the backup", async () => {
    const others = { certs: gzipSync(pack(TAR, { text })), log: gzipSync(Buffer.alloc(999, 1)) };
    const files = { ...others, backup, key: Buffer.from("Salted__") };
    expect(await verify(pack(TAR, files))).toEqual(expected);
  });

  test("may hold a compressed backup", async () => {
    expect(await verify(pack(ZIP, { a: gzipSync(backup), b: text }))).toEqual(expected);
  });

  test.each<[RegExp, string, Record<string, Uint8Array>]>([
    [
      /tar: it contains several candidates \(.*one.*\); unpack/,
      TAR,
      { one: backup, two: snapshot },
    ],
    [/several candidates \(one, two\)/, ZIP, { one: backup, two: gzipSync(snapshot) }],
    [/several candidates/, TAR, { one: backup, "two.backup.enc": Buffer.from("Salted__") }],
    [/zip: it contains no backup and no etcd snapshot \(notes\)/, ZIP, { notes: text }],
    [/zip: it is encrypted/, `${ZIP} -P secret`, { one: snapshot }],
    [/a node's data directory/, TAR, { "a/identity.balsa": text, "a/snapshot": backup }],
  ])("is refused: %p", (cause, command, contents) =>
    expect(verify(pack(command, contents))).rejects.toThrow(cause),
  );

  test.each(["gnu", "pax"])("with a sparse file in the format %s names the cause", (format) => {
    const command = `truncate -s 8M db && tar cSf ../archive.out --format=${format} .`;
    const archive = pack(command, { db: snapshot, older: backup });
    return expect(verify(archive)).rejects.toThrow("tar: it contains a sparse file; unpack");
  });

  test("with too many entries is refused", () => {
    const entry = pack("tar cf ../archive.out a", { a: Buffer.alloc(0) }).subarray(0, 512);
    const archive = Buffer.concat(Array(ARCHIVE_ENTRIES_MAX + 1).fill(entry));
    return expect(listTar(fileOf(archive))).rejects.toThrow(`over ${ARCHIVE_ENTRIES_MAX} entries`);
  });

  test("with damage is refused, or restores the right data", async () => {
    const { below } = seededRandom("damaged archives");
    let refused = 0;
    for (const intact of [pack(`${ZIP} -fz`, { backup }), pack(`${TAR} -b1`, { backup })]) {
      for (let round = 0; round < 60; round++) {
        const [file, at] = [Buffer.from(intact), below(intact.length)];
        file.writeUInt8(file.readUInt8(at) ^ (1 << below(8)), at);
        const result = await verify(round % 4 === 0 ? intact.subarray(0, at) : file).catch(
          (e) => e,
        );
        if (result instanceof StartupError || result instanceof SnapshotDamagedError) refused++;
        else expect(result).toEqual(expected);
      }
    }
    expect(refused).toBeGreaterThan(60);
  });
});
