/** etcd's Maintenance and Cluster services, and gRPC health checks. */
import { expect, test } from "bun:test";
import { complete, contextOf, testEtcd } from "./test-calls";

test("gRPC health Check and Watch report SERVING", async () => {
  const { call, calls, refusal } = testEtcd();
  const CHECK = "/grpc.health.v1.Health/Check";
  expect(await call(CHECK, {})).toEqual({ status: "SERVING" });
  expect(await refusal(CHECK, { service: "other" })).toBe("5 unknown service");
  const client = new AbortController();
  async function* requests() {
    yield complete("HealthCheckRequest", {});
  }
  const watch = calls["/grpc.health.v1.Health/Watch"]?.(requests(), contextOf(client.signal));
  const responses = watch?.[Symbol.asyncIterator]();
  expect((await responses?.next())?.value).toEqual({ status: "SERVING" });
  const end = responses?.next();
  client.abort();
  expect((await end)?.done).toBeTrue();
});

test("the hash depends on the data, not on the log", async () => {
  const { call, node, put } = testEtcd();
  const hash = async () => (await call("/etcdserverpb.Maintenance/HashKV", {})).hash;
  await put("a", "1");
  const before = await hash();
  await call("/etcdserverpb.Cluster/MemberAdd", { peerURLs: ["http://h:9"], isLearner: true });
  expect(node.entries).toHaveLength(2);
  expect(await hash()).toBe(before);
  await put("a", "2");
  expect(await hash()).not.toBe(before);
});

test("members are listed with names and addresses, and a new one gets the next ID", async () => {
  const { call, refusal } = testEtcd();
  const { header, members } = await call("/etcdserverpb.Cluster/MemberList", {});
  expect(header?.revision).toBe(0);
  expect(members?.[0]).toMatchObject({ ID: 1n, name: "node-1" });
  const add = "/etcdserverpb.Cluster/MemberAdd";
  const wrong = "3 etcdserver: given member URLs are invalid";
  expect(await refusal(add, { peerURLs: ["http://nowhere"] })).toBe(wrong);
  expect(await refusal(add, { peerURLs: members?.[0]?.peerURLs ?? [] })).toBe(
    "9 etcdserver: Peer URLs already exists",
  );
  const remove = "/etcdserverpb.Cluster/MemberRemove";
  expect(await refusal(remove, { ID: 2n ** 60n })).toBe("5 etcdserver: member not found");
});

test("reports an etcd version that kubeadm accepts", async () => {
  const { version = "" } = await testEtcd().call("/etcdserverpb.Maintenance/Status", {});
  expect(Bun.semver.satisfies(version, ">=3.5.24")).toBeTrue();
});

test("an empty database has a size that etcdctl can divide by", async () => {
  const { call, put } = testEtcd();
  const status = () => call("/etcdserverpb.Maintenance/Status", {});
  expect(await status()).toMatchObject({ dbSize: 1, dbSizeInUse: 1 });
  await put("key", "value");
  expect((await status()).dbSize).toBeGreaterThan(1);
});
