/** The procedures of "When all disks are empty" in docs/operations/recovery.md, on real nodes. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { listBackups } from "../../../src/program/recovery/backups";
import { projectRoot } from "../../architecture/source";
import { runProgram } from "../../support/run-program";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";
import { balsaCommand } from "../harness/node-process";

const PAGE = readFileSync(join(projectRoot, "docs/operations/recovery.md"), "utf8");

const namedTest = (title: string, play: (nodes: NamedNodes) => Promise<void>) =>
  test(title, () => NamedNodes.run(play), 200_000);

/** Returns the first flag that the page's table names for a goal. */
const flagTo = (goal: string): string =>
  new RegExp(`^\\| ${goal} \\|.*?\`(--[a-z-]+)`, "m").exec(PAGE)?.[1] ?? "";

const balsa = (...args: readonly string[]) =>
  runProgram([...balsaCommand(), ...args], { cwd: projectRoot });

/** Writes a key, and returns the first backup that has it. */
async function backUp(nodes: NamedNodes, names: string, store: string) {
  const { cluster_id } = await nodes.settled(names);
  const { revision } = await nodes.client(names).set("key", "kept");
  return eventually("a backup", EVENT_MS_MAX, async () => {
    const [latest] = await listBackups(store, {});
    return latest && cluster_id.startsWith(latest.cluster) && latest.revision >= revision
      ? latest
      : null;
  });
}

const waitsFor = (nodes: NamedNodes, name: string, text: string) =>
  eventually(`${name} to report "${text}"`, EVENT_MS_MAX, async () => {
    const response = await fetch(`${nodes.urlOf(name)}/readyz`);
    return (response.status === 503 && (await response.text()).includes(text)) || null;
  });

namedTest("all nodes report the backups that one sees, and notice late volumes", async (nodes) => {
  const store = join(nodes.folder, "store");
  nodes.flagsOf = () => ["--backup-to", store, "--backup-every", "1s"];
  nodes.start("ab");
  const { cluster } = await backUp(nodes, "ab", store);
  const pathsOf = (name: string) => [name, `${name}-volume`].map((one) => join(nodes.folder, one));
  for (const name of "ab") {
    await nodes.node(name).kill();
    const [data, volume] = pathsOf(name);
    renameSync(data, volume);
  }
  nodes.flagsOf = (name) => (name === "a" ? ["--backup-to", store] : []);
  nodes.start("ab");
  for (const name of "ab") await waitsFor(nodes, name, `--new-cluster-after ${cluster}`);
  const why = await balsa("why", "--endpoints", nodes.urlOf("b"));
  expect(why.stdout + why.stderr).toContain(cluster);
  for (const name of "ab") {
    const [data, volume] = pathsOf(name);
    rmSync(data, { recursive: true });
    renameSync(volume, data);
  }
  await nodes.settled("ab");
  expect(await nodes.client("ab").count("")).toBe(1);
});

namedTest("each way out works once, and its flags can stay", async (nodes) => {
  const store = join(nodes.folder, "store");
  const restartEmpty = async (...flags: string[]) => {
    await nodes.wipe("a");
    nodes.flagsOf = () => ["--backup-to", store, "--backup-every", "1s", ...flags];
    nodes.start("a");
  };
  nodes.flagsOf = () => ["--backup-to", store, "--backup-every", "1s"];
  nodes.start("a");
  const first = await backUp(nodes, "a", store);
  const copy = join(nodes.folder, "copy");
  await balsa("backup", copy, "--endpoints", nodes.urlOf("a"));

  await restartEmpty("--restore", copy);
  await nodes.logs("a", `restored a backup | backup=${copy} keys=1`);
  const second = await backUp(nodes, "a", store);
  await restartEmpty("--restore", copy);
  await waitsFor(nodes, "a", `a backup of cluster ${second.cluster}`);

  const restoreLatest = [flagTo("restore the latest backup"), store];
  await restartEmpty(...restoreLatest);
  await waitsFor(nodes, "a", "--restore may be left over");
  await restartEmpty(...restoreLatest, "--new-cluster-after", second.cluster);
  await nodes.logs("a", `restored a backup | backup=${store}/balsa-${second.cluster}`);
  const third = await backUp(nodes, "a", store);

  await restartEmpty(
    flagTo("restore an older backup"),
    first.path,
    "--new-cluster-after",
    third.cluster,
  );
  await nodes.logs("a", `restored a backup | backup=${first.path}`);
  const fourth = await backUp(nodes, "a", store);

  const abandon = [flagTo("start with no data"), fourth.cluster];
  await restartEmpty(...abandon);
  await nodes.ready("a");
  expect(await nodes.client("a").count("")).toBe(0);
  const fifth = await backUp(nodes, "a", store);
  await restartEmpty(...abandon);
  await waitsFor(nodes, "a", `a backup of cluster ${fifth.cluster}`);
});

namedTest("a node with data refuses `balsa restore`, and keeps to its pinned ID", async (nodes) => {
  nodes.start("a");
  const { cluster_id } = await nodes.settled("a");
  const copy = join(nodes.folder, "copy");
  await balsa("backup", copy, "--endpoints", nodes.urlOf("a"));
  await nodes.stop("a");
  const own = ["--name", "a", "--peers", nodes.peersOf("a"), "--data", join(nodes.folder, "a")];
  const { stderr } = await balsa("restore", copy, ...own, "--api", "127.0.0.1:0");
  expect(stderr).toContain("already has cluster data");
  nodes.flagsOf = () => ["--cluster-id", cluster_id];
  nodes.start("a");
  await nodes.ready("a");
  await nodes.wipe("a");
  nodes.start("a");
  await waitsFor(nodes, "a", `--cluster-id is ${cluster_id}`);
});

namedTest(
  "a node exits if its volume is mounted over the directory that it uses",
  async (nodes) => {
    const [data, volume, hidden] = ["a", "volume", "hidden"].map((name) =>
      join(nodes.folder, name),
    );
    nodes.start("a");
    await nodes.ready("a");
    await nodes.client("a").set("key", "kept");
    await nodes.stop("a");
    renameSync(data, volume);
    const readVolume = (path: string) =>
      readdirSync(path)
        .sort()
        .map((name) => [name, Bun.hash(readFileSync(join(path, name)))]);
    const before = readVolume(volume);
    nodes.start("a");
    await nodes.ready("a");
    renameSync(data, hidden);
    renameSync(volume, data);
    expect(await nodes.node("a").exitCode(EVENT_MS_MAX)).toBe(1);
    expect(nodes.node("a").log()).toContain("was mounted or replaced while this node used it");
    expect(readVolume(data)).toEqual(before);
    nodes.start("a");
    await nodes.ready("a");
    expect(await nodes.client("a").count("")).toBe(1);
  },
);
