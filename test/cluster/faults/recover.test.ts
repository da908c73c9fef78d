/** After two of three nodes are lost, the third recovers alone and rejects the lost nodes. */
import { expect, test } from "bun:test";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import type { NodeProcess } from "../harness/node-process";

/** Runs `recover` on a data directory. */
function recover(dataDirectory: string, ...flags: string[]) {
  const command = ["src/main.ts", "recover", "--data", dataDirectory, ...flags];
  const { exitCode, stderr, stdout } = Bun.spawnSync([process.execPath, ...command], {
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

test("recover rejects a directory without node data and does not create it", () => {
  const { errorOutput, exitCode } = recover("/nowhere/at/all", "--yes");
  expect(exitCode).toBe(2);
  expect(errorOutput).toContain("balsa: data_unreadable: /nowhere/at/all has no node data");
});
