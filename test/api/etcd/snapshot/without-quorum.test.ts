/** A node without a quorum still saves its own state, and says that it may be stale. */
import { expect, test } from "bun:test";
import { STATUS } from "../../../../src/api/grpc/calls";
import { TestCli } from "../../../program/cli/command-line";
import type { TestNode } from "../../rest/test-node";
import { complete, contextOf, testEtcd } from "../test-calls";
import { importSnapshot } from "./files";

function loseQuorum({ cluster, simulated }: TestNode): void {
  for (const other of cluster.nodes) if (other !== simulated) other.kill();
  cluster.run(5000);
}

async function save({ calls }: ReturnType<typeof testEtcd>, token = "") {
  async function* requests() {
    yield complete("SnapshotRequest", {});
  }
  const context = { ...contextOf(), metadata: new Map(token ? [["token", token]] : []) };
  const stream = calls["/etcdserverpb.Maintenance/Snapshot"]?.(requests(), context);
  const responses = await Array.fromAsync(stream ?? []);
  return importSnapshot(Buffer.concat(responses.flatMap(({ blob }) => blob ?? [])));
}

test("an etcd snapshot is current with a quorum, and marked as stale without one", async () => {
  const etcd = testEtcd({ nodes: 3 });
  await etcd.put("a", "1");
  expect(await save(etcd)).toMatchObject({ store: { size: 1 }, warnings: [] });
  loseQuorum(etcd.node);
  const { store, warnings } = await save(etcd);
  expect([store.size, warnings]).toEqual([1, [expect.stringContaining("without a quorum")]]);
});

test("an etcd snapshot still needs the right, and its refusal is not retried", async () => {
  const etcd = testEtcd({ nodes: 3 });
  const root = await etcd.enableAuth({ ann: {} });
  const login = { name: "ann", password: "secret" };
  const { token } = await etcd.call("/etcdserverpb.Auth/Authenticate", login);
  loseQuorum(etcd.node);
  expect((await save(etcd, root)).store.access.isEnabled).toBeTrue();
  await expect(save(etcd, token)).rejects.toMatchObject({ code: STATUS.FAILED_PRECONDITION });
  await expect(save(etcd)).rejects.toThrow("user name is empty");
});

test("balsa backup needs --stale, and reports the age of the data", async () => {
  const cli = new TestCli({ nodes: 3 });
  await cli.run(["set", "a", "1"]);
  await cli.run(["get", "a"]);
  const current = await cli.run(["backup", "-"]);
  loseQuorum(cli.node);
  const refused = await cli.run(["backup", "-", "--timeout", "2s"]);
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("--stale") });
  const { bytes, code, err } = await cli.run(["backup", "-", "--stale"]);
  expect([current.err, code, bytes]).toEqual(["", 0, current.bytes]);
  expect(Number(/may be stale.* at most (\d+) ms/.exec(err)?.[1])).toBeGreaterThanOrEqual(5000);
});

test("a node that has received no data returns no empty backup", async () => {
  const cli = new TestCli();
  Object.defineProperty(cli.node.projection, "isRestoring", { value: true });
  const { bytes, code, err } = await cli.run(["backup", "-", "--stale", "--timeout", "1s"]);
  expect([code, bytes.length]).toEqual([1, 0]);
  expect(err).toContain("has not received the cluster's data");
});
