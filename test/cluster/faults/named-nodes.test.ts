/** Named nodes with an existing cluster, credentials, a backup and the command line. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isSuccessor } from "../../../src/model/lineage";
import { projectRoot } from "../../architecture/source";
import { runProgram } from "../../support/run-program";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { NamedNodes } from "../harness/named-nodes";
import { balsaCommand } from "../harness/node-process";

const namedTest = (title: string, play: (nodes: NamedNodes) => Promise<void>) =>
  test(title, () => NamedNodes.run(play), 200_000);

async function balsa(...args: readonly string[]): Promise<string> {
  const { stdout } = await runProgram([...balsaCommand(), ...args], {
    cwd: projectRoot,
  });
  return stdout;
}

namedTest("a cluster with IDs switches to names, and then replaces a lost disk", async (nodes) => {
  const cluster = nodes.peersOf("abc").replace("a=", "1=").replace("b=", "2=").replace("c=", "3=");
  for (const [at, name] of [..."abc"].entries()) {
    nodes.startWith(name, ["--id", `${at + 1}`, "--cluster", cluster]);
  }
  for (const name of "abc") await nodes.ready(name);
  await nodes.client("abc").set("key", "kept");
  for (const name of "ab") {
    await nodes.stop(name);
    nodes.start(name, "abc");
    await nodes.ready(name);
  }
  // The third node never had a name, so the cluster recognizes it by its address.
  await nodes.wipe("c");
  nodes.start("c", "abc");
  const { members } = await nodes.settled("abc");
  expect(members.map(({ id, name }) => `${id}${name}`)).toEqual(["1a", "2b", "4c"]);
  expect((await nodes.client("c").get("key"))?.value).toBe("kept");

  const at = ["--endpoints", nodes.urlOf("a")];
  expect(await balsa("status", ...at)).toMatch(/NODE +NAME.*\n +1 +a /);
  const { machines } = await (await fetch(`${nodes.urlOf("c")}/v1/inspect`)).json();
  expect(machines.at(-1)).toMatchObject({ chart: "enrollment", state: "member.active" });
  expect(await balsa("members", "remove", "c", ...at)).toBe("node c is removed\n");
  expect(await nodes.node("c").exitCode(EVENT_MS_MAX)).toBe(0);

  await nodes.stop("b");
  nodes.startWith("b", ["--name", "x", "--peers", nodes.peersOf("ab").replace("b=", "x=")]);
  expect(await nodes.node("b").exitCode(EVENT_MS_MAX)).toBe(2);
  expect(nodes.node("b").log()).toContain("belongs to b, not to x");
  expect(nodes.node("b").log()).toMatch(/\dZ error node=x (.+)\nbalsa: \1\n$/);
});

namedTest("joining needs the node's own certificate and a token", async (nodes) => {
  const certs = join(nodes.folder, "certs");
  await balsa("certs", nodes.peersOf("ab"), "--out", certs);
  await balsa("certs", nodes.peersOf("b"), "--out", `${certs}-other`);
  const flagsFor = (path: string) => [
    ...["--tls-cert", `${path}.crt`, "--tls-key", `${path}.key`],
    ...["--peer-tls-ca", join(certs, "ca.crt")],
  ];
  const ca = readFileSync(join(certs, "ca.crt"), "utf8");
  nodes.clientOptions = { ca };
  nodes.flagsOf = (name) => flagsFor(join(certs, `node-${name}`));
  nodes.start("a");
  await nodes.settled("a");
  const { administrator } = await nodes.client("a").accounts.enable();
  const token = administrator?.token ?? "";
  nodes.clientOptions = { ca, token };

  const attempts = [
    [`${certs}-other/node-b`, token, "it may not accept this node's certificate"],
    [`${certs}/node-a`, token, "node b presented the certificate of node-a"],
    [`${certs}/node-b`, "", "BALSA_TOKEN must be a token with the right to operate"],
  ] as const;
  for (const [path, given, reason] of attempts) {
    nodes.flagsOf = () => flagsFor(path);
    nodes.variables = [`BALSA_TOKEN=${given}`];
    nodes.start("b", "ab");
    await nodes.logs("b", reason);
    expect(await nodes.node("b").stop()).toBe(0);
  }
  await nodes.settled("a");
  nodes.variables = [`BALSA_TOKEN=${token}`];
  nodes.start("b", "ab");
  await nodes.settled("ab");
});

namedTest(
  "a node that rejoined in the same process survives a certificate renewal",
  async (nodes) => {
    const certs = join(nodes.folder, "certs");
    await balsa("certs", nodes.peersOf("abc"), "--out", certs);
    nodes.clientOptions = { ca: readFileSync(join(certs, "ca.crt"), "utf8") };
    nodes.flagsOf = (name) => [
      ...["--tls-cert", `${certs}/node-${name}.crt`, "--tls-key", `${certs}/node-${name}.key`],
      ...["--peer-tls-ca", `${certs}/ca.crt`],
    ];
    nodes.start("abc");
    await nodes.settled("abc");
    await nodes.stop("c");
    await nodes.client("ab").members.remove(3);
    nodes.start("c", "abc");
    await nodes.settled("abc");
    await balsa("certs", "--renew", "--out", certs);
    await nodes.logs("c", "loaded a new certificate for the API");
    const options = { tls: { ca: readFileSync(join(certs, "ca.crt")) }, keepalive: false };
    for (let left = 20; left > 0; left--) {
      expect((await fetch(`${nodes.urlOf("c")}/v1/cluster/members/4`, options)).status).toBe(200);
    }
  },
);

namedTest("founders restore a backup, and a replacement ignores --restore", async (nodes) => {
  const backup = join(nodes.folder, "backup");
  nodes.start("z");
  await nodes.ready("z");
  await nodes.client("z").set("key", "kept");
  await balsa("backup", backup, "--endpoints", nodes.urlOf("z"));
  await nodes.stop("z");
  nodes.flagsOf = () => ["--restore", backup];
  nodes.start("abc");
  await nodes.settled("abc");
  await nodes.client("abc").set("later", "kept");
  await nodes.wipe("a");
  nodes.start("a", "abc");
  await nodes.settled("abc");
  expect(await nodes.client("a").count("")).toBe(2);
});

namedTest(
  "after two of three disks are lost, the nodes join a recovered survivor",
  async (nodes) => {
    nodes.start("abc");
    const { cluster_id } = await nodes.settled("abc");
    await nodes.client("a").set("key", "kept");
    await nodes.ready("a");
    await nodes.wipe("b");
    await nodes.node("c").kill();
    nodes.start("b", "abc");
    await nodes.logs("b", "run `balsa recover` on a survivor");
    await nodes.stop("a");
    await balsa("recover", "--data", nodes.node("a").options.dataDirectory, "--yes");
    // The third disk turns up again, with a log from before the recovery.
    nodes.start("a", "abc");
    await nodes.settled("ab");
    nodes.start("c", "abc");
    expect(isSuccessor((await nodes.settled("abc")).cluster_id, cluster_id)).toBe(true);
    expect((await nodes.client("c").get("key"))?.value).toBe("kept");
  },
);

namedTest("a name does not let a certificate stand for another member's ID", async (nodes) => {
  const certs = join(nodes.folder, "certs");
  const withIds = (peers: string) => peers.replace("a=", "1=").replace("b=", "2=");
  await balsa("certs", withIds(nodes.peersOf("abc")).replace("c=", "3="), "--out", certs);
  await balsa("certs", nodes.peersOf("b"), "--out", certs);
  nodes.clientOptions = { ca: readFileSync(join(certs, "ca.crt"), "utf8") };
  const start = (name: string, owner: string, ...flags: readonly string[]) =>
    nodes.startWith(name, [
      ...["--tls-cert", `${certs}/${owner}.crt`, "--tls-key", `${certs}/${owner}.key`],
      ...["--peer-tls-ca", `${certs}/ca.crt`, ...flags],
    ]);
  const peers = nodes.peersOf("ab");
  start("a", "node-1", "--id", "1", "--cluster", withIds(peers));
  start("b", "node-2", "--id", "2", "--cluster", withIds(peers));
  await nodes.client("ab").set("key", "kept", { timeoutMs: EVENT_MS_MAX });
  await nodes.stop("b");
  start("b", "node-3", "--name", "node-3", "--peers", peers.replace("b=", "node-3="));
  await nodes.logs("a", "node 2 presented the certificate of node-3");

  // One node switches to its name with a new certificate, and the other keeps its old one.
  await nodes.stop("b");
  start("b", "node-b", "--name", "b", "--peers", peers);
  await nodes.ready("b");
  await nodes.stop("a");
  start("a", "node-1", "--name", "a", "--peers", peers);
  await nodes.settled("ab");
});

namedTest("a node with another --cluster-token neither joins nor replaces", async (nodes) => {
  const startWithToken = (token: string, names: string, listed: string) => {
    nodes.flagsOf = () => ["--cluster-token", token];
    nodes.start(names, listed);
  };
  startWithToken("blue", "abc", "abc");
  await nodes.settled("abc");
  await nodes.wipe("c");
  startWithToken("green", "cd", "abcd");
  await nodes.logs("c", "cannot replace node 3 with this node: it has another --cluster-token");
  await nodes.logs("d", "cannot add this node: it has another --cluster-token");
  expect((await nodes.client("a").members.list()).members.map(({ id }) => id)).toEqual([1, 2, 3]);
  await nodes.stop("cd");
  startWithToken("blue", "c", "abc");
  await nodes.settled("abc");
});
