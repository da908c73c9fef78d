/** The manual's disaster procedures, with their own commands. */
import { expect } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually } from "../../harness/deadline";
import { Application } from "./application";
import {
  apiOf,
  commandOf,
  ENDPOINTS,
  found,
  procedure,
  read,
  SERVE,
  secure,
  start,
} from "./named-cluster";
import { section } from "./operator";

const LOST_MAJORITY = section("recovery.md#Lost majority");

procedure("lost majority, with pinned nodes, backups and a running client", async (operator) => {
  const oldId = await found(operator);
  const client = operator.client(apiOf("a"), apiOf("b"));
  await client.get("key");
  await operator.run(`balsa snapshot --endpoints ${apiOf("b")}`);
  await operator.stop("ac");
  await operator.run("rm -r data/a");
  const rescue = section("../reference/backups.md#Without a quorum").command("balsa backup");
  await operator.run(rescue.replace(/\S+$/, apiOf("b")));
  expect(await operator.run("balsa backup verify rescue.backup")).toContain("1 key");
  await operator.stop("b");

  await operator.run("rm data/b/lock");
  const files = readdirSync(operator.path("data/b"));
  const preview = await operator.run(LOST_MAJORITY.command("balsa recover --data"), 2);
  expect(preview).toContain(`node b of cluster ${oldId}`);
  expect(preview).toMatch(/last write, revision \d+, was at about \d{4}-/);
  expect(readdirSync(operator.path("data/b"))).toEqual(files);
  const output = await operator.run(LOST_MAJORITY.command("--certs certs/nodes/b --yes"));
  const [, newId = ""] = /the cluster ID is now (\w+)/.exec(output) ?? [];
  // Node c starts with its old data, against the page's advice.
  start(operator, "abc", `--cluster-id ${oldId} --backup-to "$PWD/backups"`);
  expect((await operator.settled(apiOf("a"), "abc")).cluster_id).toBe(newId);
  expect(await read(operator, apiOf("a"))).toBe("kept");
  await expect(client.get("key")).rejects.toMatchObject({ code: "wrong_cluster" });
  await client.set("key", "later");
  expect(client.clusterId).toBe(newId);

  const isBackup = (name: string) => name.endsWith(".backup");
  const findBackup = () => readdirSync(operator.path("backups")).find(isBackup) ?? null;
  expect(await eventually("a backup", EVENT_MS_MAX, findBackup)).toContain(newId.slice(0, 16));
  expect(await operator.run("balsa backup verify backups --json")).toContain(newId);

  const setAside = section("rare-failures.md#Files that were set aside");
  await operator.run(setAside.command("mkdir"));
  await operator.run(setAside.command("mktemp"));
  await operator.run(setAside.command("mkdir"));
  await operator.run(setAside.command("balsa salvage"));
  expect(await operator.run("balsa backup verify aside.backup --json")).toContain(oldId);
});

procedure("salvage of three nodes that are damaged in different entries", async (operator) => {
  const steps = section("recovery.md#Salvage damaged data");
  const oldId = await found(operator);
  for (const name of "abcd") await operator.client(apiOf("a")).set(name, `value of ${name}`);
  for (const name of "abc") await operator.client(apiOf(name)).get("d");
  expect(await operator.run("balsa salvage data/a 2>&1", 1)).toContain("a running node");
  await operator.stop("abc", "SIGTERM");
  await operator.replay(section("storage.md#Check a stopped node").block("balsa salvage"));
  const commandFor = (name: string, part: string) => commandOf(name, steps.command(part));
  for (const name of "abc") {
    const copy = `${commandFor(name, "mktemp")}\n${commandFor(name, "cp -a")}`;
    await operator.run(`${copy}\ntouch rescue/${name}/outdated`);
    const path = operator.path(`data/${name}/log-00000001-0000000000000001.balsa`);
    const bytes = readFileSync(path);
    bytes[bytes.indexOf(`value of ${name}`)] ^= 1;
    writeFileSync(path, bytes);
    // A repeated copy neither nests nor keeps a file of the earlier one.
    await operator.run(copy);
    await operator.run(`diff -r data/${name} rescue/${name}`);
  }

  await operator.replay(steps.block("balsa salvage"));
  for (const name of "abc")
    operator.start(name, commandFor(name, "balsa restore"), commandFor(name, "mv data"));
  expect((await operator.settled(apiOf("a"), "abc")).cluster_id).not.toBe(oldId);
  for (const name of "abcd")
    expect((await operator.client(apiOf("b")).get(name))?.value).toBe(`value of ${name}`);
});

/** Leaves all nodes stopped, with older copies on a and b. Returns the highest revision so far. */
async function revertVolumes(operator) {
  await found(operator);
  const client = operator.client(apiOf("c"));
  await operator.run("mkdir copies; cp -a data/a data/b copies");
  for (const value of ["one", "two", "newest"]) await client.set("key", value);
  await client.get("key");
  await operator.run("cp -a data/c copies");
  const { revision } = await client.set("key", "after the copies");
  await operator.stop("abc");
  await operator.run("rm -r data; mv copies data");
  return revision;
}

async function recoverNewestCopy(operator, lastRevision) {
  const steps = section("recovery.md#Restore volume snapshots");
  await operator.run(steps.command("--yes"));
  for (const name of "ab") await operator.run(steps.command("mv ").replaceAll("/a", `/${name}`));
  start(operator, "cab");
  await operator.settled(apiOf("a"), "abc");
  expect(await read(operator, apiOf("a"))).toBe("newest");
  const { revision } = await operator.client(apiOf("b")).set("key", "later");
  expect(revision).toBeGreaterThan(lastRevision);
}

procedure("volume snapshots that are seconds apart", async (operator) => {
  await recoverNewestCopy(operator, await revertVolumes(operator));
});

procedure("volume snapshots that were started as they are", async (operator) => {
  const lastRevision = await revertVolumes(operator);
  start(operator, "ab");
  await operator.client(apiOf("a")).set("key", "forked");
  for (const evidence of ["contradicts this log", "forked.balsa"]) {
    start(operator, "c");
    expect(await operator.exited("c")).toBe(1);
    expect(operator.log("c")).toMatch(new RegExp(`history_forked.*${evidence}`));
  }
  await operator.stop("ab");
  await recoverNewestCopy(operator, lastRevision);
});

procedure("a drill beside the running cluster", async (operator) => {
  const originalId = await found(operator);
  await using application = await Application.start(operator.client(...ENDPOINTS));
  await operator.run("mkdir copies");
  for (const name of "abc") await operator.whileFrozen(name, `cp -a data/${name} copies`);
  await operator.client(apiOf("a")).set("key", "later");

  const steps = section("recovery.md#Run a drill");
  await operator.run(steps.command("balsa salvage"));
  await operator.run(steps.command("balsa certs"));
  for (const name of "abc") {
    operator.start(`drill-${name}`, commandOf(name, steps.command("balsa restore")));
  }
  operator.clientOptions.ca += operator.read("drill-certs/ca.crt");
  expect((await operator.settled("10.0.9.1:8080", "abc")).cluster_id).not.toBe(originalId);
  await operator.run(steps.command("status"));
  expect(await read(operator, "10.0.9.1:8080")).toBe("kept");

  expect((await operator.settled(apiOf("a"), "abc")).cluster_id).toBe(originalId);
  expect(await read(operator, apiOf("a"))).toBe("later");
  await application.verify();
});

function damageHardState(operator, name) {
  const path = operator.path(`data/${name}/hard-state.balsa`);
  writeFileSync(path, readFileSync(path).fill(0xff, 16));
}

procedure("a node with damaged data replaces itself", async (operator) => {
  await found(operator);
  await using application = await Application.start(operator.client(...ENDPOINTS));
  await operator.run(`balsa transfer c --endpoints ${apiOf("a")}`);
  await operator.stop("c");
  damageHardState(operator, "c");
  start(operator, "c");
  await operator.logs("c", "has replaced itself");
  await operator.settled(apiOf("c"), "abc");
  await application.verify();
});

procedure("new addresses, also for a damaged node", async (operator) => {
  await found(operator);
  await operator.stop("abc");
  damageHardState(operator, "c");

  const steps = section("recovery.md#New addresses");
  await operator.run(steps.command("balsa certs"));
  for (const name of "abc") operator.start(name, commandOf(name, steps.command("serve"), "b"));
  await operator.logs("c", "has replaced itself");
  await operator.settled("10.0.9.3:8080", "abc");
  expect(await read(operator, "10.0.9.3:8080")).toBe("kept");
});

procedure("all disks are empty", async (operator) => {
  const steps = section("recovery.md#When all disks are empty");
  const command = (part: string) => steps.command(part).replaceAll("/mnt", operator.folder);
  await found(operator);
  await operator.stop("abc");
  start(operator, "abc", `--backup-to ${operator.path("backups")}`);
  await eventually("a backup", EVENT_MS_MAX, () => operator.run(command("backup verify")));
  await operator.stop("abc");
  await operator.run("rm -r data");
  expect(await operator.run(command("backup list"))).toContain("REVISION");
  for (const name of "abc") operator.start(name, commandOf(name, command("balsa serve")));
  await operator.settled(apiOf("a"), "abc");
  expect(await read(operator, apiOf("a"))).toBe("kept");
});

procedure("rival clusters", async (operator) => {
  await found(operator);
  await using application = await Application.start(operator.client(...ENDPOINTS));
  await operator.stop("b");
  await operator.run(`${LOST_MAJORITY.command("--certs certs/nodes/b --yes")} --force`);
  start(operator, "b");
  await operator.logs("a", "rival cluster: b at");
  await operator.logs("b", "rival cluster: a at");
  await operator.client(apiOf("b")).set("key", "rival");

  const steps = section("recovery.md#Rival clusters");
  await operator.run(steps.command("balsa backup"));
  expect(await operator.run(steps.command("backup verify"))).toContain("restores");
  await application.progress();
  await operator.stop("b", "SIGTERM");
  await operator.run(steps.command("mv "));
  operator.start("b", steps.command("balsa serve"));
  await operator.settled(apiOf("b"), "abc");
  expect(await read(operator, apiOf("b"))).toBe("kept");
  await application.verify();
});

procedure("undoing a mistake, and a backup of the revision before it", async (operator) => {
  await secure(operator);
  start(operator, "a", "", SERVE.replace(/,b=\S+/, ""));
  await operator.settled(apiOf("a"), "a");
  operator.variables.BALSA_ENDPOINTS = apiOf("a");
  const client = operator.client(apiOf("a"));
  // The page's mistake is revision 42.
  let revision = 0;
  while (revision < 41) ({ revision } = await client.set("config/theme", "dark"));
  await client.delete("config/theme");

  const steps = section("undo.md#Roll back keys");
  expect(await operator.run(steps.command("balsa history"))).toMatch(/42 .*\(deleted\)/);
  await operator.run(steps.command("balsa backup"));
  const rollback = steps.command("balsa rollback --prefix");
  const [, options] = /add (--from-revision.*)/.exec(await operator.run(`${rollback} 2>&1`)) ?? [];
  expect(await read(operator, apiOf("a"), "config/theme")).toBeUndefined();
  await operator.run(`${rollback} ${options}`);
  expect(await read(operator, apiOf("a"), "config/theme")).toBe("dark");

  await operator.run("mv before.backup balsa.backup");
  const verified = await operator.run(section("backup.md#Take a backup").command("verify"));
  expect(verified).toContain("revision 41");
});
