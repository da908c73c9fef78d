/**
 * Damages each kind of file on one, two and three nodes. The cluster heals, or prints a command
 * that repairs it. Every case starts from a copy of the same stopped cluster.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MARK_OFFSET, slotOffset } from "../../../src/store/directory/hard-state";
import { defaultStoreLimits } from "../../../src/store/limits";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { balsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";

const ALL = "abc";
const PATIENT = { timeoutMs: EVENT_MS_MAX };
/** In the order of their writes. A snapshot follows each of the first two, and then the backup. */
const KEYS = ["compacted", "covered", "logged", "needed", "last"];
const valueFor = (key: string) => `value-of-${key}`;

let nodes: NamedNodes;
let lastRevision = 0;
const pathOf = (...names: readonly string[]) => join(nodes.folder, ...names);
const killAll = () => Promise.all([...ALL].map((name) => nodes.node(name).kill()));

beforeAll(async () => {
  nodes = new NamedNodes();
  nodes.start(ALL);
  await nodes.settled(ALL);
  const client = nodes.client(ALL);
  // The first snapshot then starts a new segment, and the second one removes the old segment.
  await client.set("filler", "x".repeat(defaultStoreLimits.preallocateBytes / 2), PATIENT);
  for (const [position, key] of KEYS.entries()) {
    lastRevision = (await client.set(key, valueFor(key), PATIENT)).revision;
    for (const name of ALL) {
      await nodes.client(name).get(key, PATIENT);
      if (position < 2) await fetch(`${nodes.urlOf(name)}/v1/snapshot`, { method: "POST" });
    }
    if (position === 1) await balsa([nodes.node("a")], ["backup", pathOf("backup")]);
  }
  await nodes.stop(ALL);
  for (const name of ALL) cpSync(pathOf(name), pathOf("intact", name), { recursive: true });
}, 3 * EVENT_MS_MAX);
afterEach(killAll);
afterAll(async () => {
  await killAll();
  rmSync(nodes.folder, { recursive: true });
});

type Change = (path: string) => void;
const offsetOf = (path: string, key: string) => readFileSync(path).indexOf(valueFor(key));
const flip =
  (...offsets: readonly number[]): Change =>
  (path) => {
    const bytes = readFileSync(path);
    for (const at of offsets) bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    writeFileSync(path, bytes);
  };
const flipValue =
  (key: string): Change =>
  (path) =>
    flip(offsetOf(path, key))(path);
const garble: Change = (path) => writeFileSync(path, Buffer.alloc(readFileSync(path).length, 0x5a));

interface Kind {
  readonly name: string;
  readonly files: RegExp;
  readonly isNewestOnly?: boolean;
  readonly change: Change;
  /** How many of `KEYS` remain if all nodes are damaged. Without it, every node heals by itself. */
  readonly kept?: number;
}

const KINDS: readonly Kind[] = [
  { name: "a covered entry", files: /^log-/, change: flipValue("covered") },
  { name: "a segment header", files: /^log-/, change: flip(30) },
  { name: "a needed entry", files: /^log-/, change: flipValue("needed"), kept: 3 },
  {
    name: "the log's tail",
    files: /^log-/,
    change: (path) => truncateSync(path, offsetOf(path, "needed")),
    kept: 3,
  },
  { name: "the whole log", files: /^log-/, change: garble, kept: 2 },
  { name: "the newest snapshot", files: /^snapshot-/, isNewestOnly: true, change: flip(30) },
  { name: "both snapshots", files: /^snapshot-/, change: flip(30), kept: 2 },
  { name: "one copy of the vote", files: /^hard-state/, change: flip(slotOffset(0), MARK_OFFSET) },
  { name: "the hard state", files: /^hard-state/, change: garble, kept: KEYS.length },
  { name: "the identity", files: /^identity/, change: flip(30), kept: KEYS.length },
  { name: "the other files", files: /^(reserve|journal|revision-times|lock)/, change: garble },
];

function prepare({ change, files, isNewestOnly }: Kind, victims: string): void {
  for (const name of ALL) {
    for (const path of [name, `${name}.log`])
      rmSync(pathOf(path), { recursive: true, force: true });
    cpSync(pathOf("intact", name), pathOf(name), { recursive: true });
  }
  for (const name of victims) {
    const found = readdirSync(pathOf(name)).filter((file) => files.test(file));
    expect(found).not.toBeEmpty();
    for (const file of found.sort().slice(isNewestOnly ? -1 : 0)) change(pathOf(name, file));
  }
}

/** Salvages all directories, and restores the result or else the backup. Returns the report. */
async function salvageAll(): Promise<string> {
  const directories = [...ALL].map((name) => pathOf(name));
  const rescue = pathOf("rescue");
  const { code, out } = await balsa([], ["salvage", ...directories, "--output", rescue, "--force"]);
  expect(out).toContain(code === 0 ? `balsa restore ${rescue}` : "or restore a backup");
  const restore = ["restore", code === 0 ? rescue : pathOf("backup")];
  for (const name of ALL) await nodes.wipe(name);
  for (const name of ALL)
    nodes.startWith(name, ["--name", name, "--peers", nodes.peersOf(ALL)], restore);
  return out;
}

/** Recovers the intact node c, and lets the others join it. Returns the report. */
async function recoverSurvivor(): Promise<string> {
  const result = await balsa([], ["recover", "--data", pathOf("c"), "--yes"]);
  expect(result).toMatchObject({ code: 0, err: "" });
  for (const name of "ab") await nodes.wipe(name);
  nodes.start(ALL);
  return result.out;
}

/** Follows the advice of node a. While c is intact, a must not recommend itself. */
async function repair(victims: string): Promise<string> {
  const advice = victims === ALL ? /`balsa salvage/ : /`balsa recover(`|.* on c,)/;
  await eventually("node a to print a command", EVENT_MS_MAX, () =>
    advice.exec(nodes.node("a").log()),
  );
  await killAll();
  return victims === ALL ? salvageAll() : recoverSurvivor();
}

for (const kind of KINDS) {
  test.each(["a", "ab", ALL])(`damage to ${kind.name} on %s`, async (victims) => {
    prepare(kind, victims);
    nodes.start(ALL);
    const heals = kind.kept === undefined || victims.length === 1;
    const announcement = heals ? "" : await repair(victims);
    await nodes.settled(ALL);
    const kept = victims === ALL ? (kind.kept ?? KEYS.length) : KEYS.length;
    if (kept < KEYS.length) {
      expect(announcement).toMatch(/later log entries are lost|no snapshot or log entry is usable/);
    }
    for (const name of ALL) {
      const client = nodes.client(name);
      const items = await Promise.all(KEYS.map((key) => client.get(key, PATIENT)));
      expect(items.flatMap((item) => item?.value ?? [])).toEqual(KEYS.slice(0, kept).map(valueFor));
      expect((await client.set("after", name, PATIENT)).revision).toBeGreaterThan(lastRevision);
    }
  });
}
