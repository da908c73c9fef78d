/** After two of three nodes are lost, the third recovers alone and rejects the lost nodes. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";
import { balsaCommand, type NodeProcess } from "../harness/node-process";

/** Runs `recover` on a data directory. */
function recover(dataDirectory: string, ...flags: string[]) {
  const command = [...balsaCommand(), "recover", "--data", dataDirectory, ...flags];
  const { exitCode, stderr, stdout } = Bun.spawnSync(command, {
    cwd: projectRoot,
  });
  return { exitCode, output: stdout.toString(), errorOutput: stderr.toString() };
}

/** The nodes that the status of `node` lists. */
const listed = async (cluster: Cluster, node: NodeProcess) =>
  (await cluster.status(node)).nodes.map(({ id }) => id);

test("recovering one survivor of three keeps its data and rejects the lost nodes", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const [survivor, ...rest] = cluster.others(leader);
    if (!survivor) throw new Error("a cluster of one");
    const lost = [leader, ...rest];
    const { dataDirectory } = survivor.options;
    await cluster.withClient(survivor, (client) => client.set("before", "kept"));
    await cluster.caughtUp();

    const running = recover(dataDirectory, "--yes");
    expect(running).toMatchObject({
      exitCode: 2,
      errorOutput: expect.stringContaining("data_locked"),
    });
    await Promise.all(lost.map((node) => node.kill()));
    await survivor.stop();

    const request = recover(dataDirectory);
    expect(request.exitCode).toBe(2);
    expect(request.output).toContain(`makes node ${survivor.id} at 127.0.0.1:`);
    expect(request.output).toContain("nothing was changed; add --yes to recover");
    survivor.start();
    await eventually("the survivor to answer", EVENT_MS_MAX, () => cluster.status(survivor));
    expect(await listed(cluster, survivor)).toEqual([1, 2, 3]);
    await survivor.stop();

    expect(recover(dataDirectory, "--yes").exitCode).toBe(0);
    survivor.start();
    await cluster.writable([survivor]);
    expect(await listed(cluster, survivor)).toEqual([survivor.id]);
    const read = await cluster.withClient(survivor, (client) => client.get("before"));
    expect(read).toMatchObject({ ok: true, body: { value: "kept" } });

    for (const node of lost) {
      node.start();
      expect(await node.exitCode(EVENT_MS_MAX)).toBe(0);
      expect(node.log()).toContain(`balsa: node ${node.id} was removed from the cluster`);
    }
    await cluster.writable([survivor]);
  }));

/** Runs the recovery command of docs/operations/recovery.md on node b. */
function recoverAsDocumented(nodes: NamedNodes, ...flags: readonly string[]) {
  const page = readFileSync(join(projectRoot, "docs/operations/recovery.md"), "utf8");
  const [, command = ""] = /^1\. Run `balsa (recover .+?)`/m.exec(page) ?? [];
  const { dataDirectory } = nodes.node("b").options;
  const plain = command.replace(/--certs \S+ /, "");
  const args = plain.split(" ").map((word) => (word === "data/b" ? dataDirectory : word));
  return balsa([], [...args, ...flags]);
}

test("a recovery beside a live majority is refused, and both sides report a forced one", () =>
  NamedNodes.run(async (nodes) => {
    nodes.start("abc");
    await nodes.settled("abc");
    await nodes.stop("b");
    await nodes.client("ac").set("key", "kept", { timeoutMs: EVENT_MS_MAX });
    const refused = await recoverAsDocumented(nodes);
    expect(refused).toMatchObject({ code: 2, out: expect.stringContaining("still has a leader") });

    expect((await recoverAsDocumented(nodes, "--force")).code).toBe(0);
    nodes.start("b", "abc");
    await nodes.logs("b", "rival cluster: a at");
    await nodes.logs("a", "rival cluster: b at");

    await nodes.wipe("b");
    nodes.start("b", "abc");
    await nodes.settled("abc");
    expect((await nodes.client("b").get("key"))?.value).toBe("kept");
    await nodes.logs("a", "b no longer responds as a member of a rival cluster");
  }));

test("with TLS, a recovery needs the node's certificate to see that the others are empty", () =>
  NamedNodes.run(async (nodes) => {
    const certs = join(nodes.folder, "certs");
    await balsa([], ["certs", nodes.peersOf("abc"), "--out", certs]);
    nodes.clientOptions = { ca: readFileSync(join(certs, "ca.crt"), "utf8") };
    nodes.flagsOf = (name) => [
      ...["--tls-cert", `${certs}/node-${name}.crt`, "--tls-key", `${certs}/node-${name}.key`],
      ...["--peer-tls-ca", `${certs}/ca.crt`],
    ];
    nodes.start("abc");
    await nodes.settled("abc");
    await nodes.client("b").set("key", "kept");
    await Promise.all([nodes.wipe("a"), nodes.wipe("c")]);
    nodes.start("ac", "abc");
    await Promise.all([..."ac"].map((name) => nodes.logs(name, "waiting to become a member")));
    await nodes.stop("b");
    const blind = await recoverAsDocumented(nodes);
    expect(blind).toMatchObject({ code: 2, out: expect.stringContaining("may be running") });

    const done = await recoverAsDocumented(nodes, ...nodes.flagsOf("b"));
    expect(done).toMatchObject({ code: 0, out: expect.stringContaining("removes nodes a and c") });
    nodes.start("b", "abc");
    await nodes.settled("abc");
    expect((await nodes.client("c").get("key"))?.value).toBe("kept");
  }));

test("recover rejects a directory without node data and does not create it", () => {
  const { errorOutput, exitCode } = recover("/nowhere/at/all", "--yes");
  expect(exitCode).toBe(2);
  expect(errorOutput).toContain("balsa: data_unreadable: /nowhere/at/all has no node data");
});
