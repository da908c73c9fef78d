/** Alarms that an operator raises, and the probes that report them. */
import { expect, test } from "bun:test";
import { handleProbe } from "../../../src/api/etcd/probes";
import { ALARMS_MAX } from "../../../src/model/alarm";
import { setTxn } from "../../../src/model/single-key";
import { healthyDiagnostics, stubMonitor } from "../../observe/static-diagnostics";
import { bytes, testEtcd } from "./test-calls";

const ALARM = "/etcdserverpb.Maintenance/Alarm";
const NO_SPACE = "8 etcdserver: mvcc: database space exceeded";
const CORRUPT = "15 etcdserver: corrupt cluster";

function start() {
  const world = testEtcd();
  const { call, refusal, service } = world;
  const key = bytes("k");
  return {
    ...world,
    alarm: async (action, alarm, memberID = 1n) =>
      (await call(ALARM, { action, alarm, memberID })).alarms,
    /** The errors of a put, a transaction with a put, a grant, a delete and a read. */
    errors: async () => [
      await refusal("/etcdserverpb.KV/Put", { key }),
      await refusal("/etcdserverpb.KV/Txn", { failure: [{ request_put: { key } }] }),
      await refusal("/etcdserverpb.Lease/LeaseGrant", { TTL: 60 }),
      await refusal("/etcdserverpb.KV/DeleteRange", { key }),
      await refusal("/etcdserverpb.KV/Range", { key }),
    ],
    probe: async (path: string) => {
      const response = handleProbe(service.node, new URL(path, "http://localhost"));
      return response && `${response.status} ${await response.text()}`;
    },
  };
}

test("NOSPACE refuses writes that add data, until it is cleared", async () => {
  const { alarm, call, errors, probe } = start();
  const raised = [{ memberID: 1n, alarm: "NOSPACE" }];
  expect(await alarm("ACTIVATE", "NOSPACE")).toEqual(raised);
  await alarm("ACTIVATE", "NOSPACE");
  expect([await alarm("GET", "NONE"), await alarm("GET", "CORRUPT")]).toEqual([raised, []]);
  expect(await errors()).toEqual([NO_SPACE, NO_SPACE, NO_SPACE, "none", "none"]);
  const status = await call("/etcdserverpb.Maintenance/Status", {});
  expect(status.errors).toEqual(["memberID:1 alarm:NOSPACE "]);
  expect(await probe("/health")).toBe('503 {"health":"false","reason":"ALARM NOSPACE"}');
  expect(await probe("/health?exclude=NOSPACE")).toStartWith("200");
  expect(await probe("/readyz")).toBe("200 ok\n");
  expect(await alarm("DEACTIVATE", "NOSPACE", 2n)).toEqual([]);
  expect(await alarm("DEACTIVATE", "NOSPACE")).toEqual(raised);
  expect(await errors()).toEqual(Array(5).fill("none"));
});

test("CORRUPT refuses deletes too, and makes the node unready", async () => {
  const { alarm, errors, probe } = start();
  await alarm("ACTIVATE", "CORRUPT");
  expect(await errors()).toEqual([CORRUPT, CORRUPT, CORRUPT, CORRUPT, "none"]);
  const failed = "503 [-]data_corruption failed: alarm activated: CORRUPT\n";
  expect(await probe("/readyz/data_corruption")).toBe(failed);
  expect(await probe("/readyz")).toStartWith(failed);
  expect(await probe("/readyz?exclude=data_corruption")).toBe("200 ok\n");
  expect(await probe("/livez")).toBe("200 ok\n");
});

test("each check has its own path", async () => {
  const { probe, put } = start();
  await put("k");
  for (const name of ["data_corruption", "serializable_read", "linearizable_read", "non_learner"]) {
    expect(await probe(`/readyz/${name}?verbose`)).toBe(`200 [+]${name} ok\nok\n`);
  }
  expect(await probe("/livez/serializable_read")).toBe("200 ok\n");
  expect(await probe("/livez/linearizable_read")).toBeNull();
});

test("the retry of a write that preceded the alarm gets its first result", async () => {
  const { alarm, service } = start();
  const command = { op: "txn", idempotencyKey: "once", ...setTxn("k", { kind: "text", text: "" }) };
  const write = () => service.call({}, { kind: "txn", command }, { timeoutMs: 1000 });
  const { revision } = await write();
  await alarm("ACTIVATE", "NOSPACE");
  expect((await write()).revision).toBe(revision);
});

test("the number of alarms is limited", async () => {
  const { alarm, refusal } = start();
  for (let id = 0; id < ALARMS_MAX; id++) await alarm("ACTIVATE", "NOSPACE", BigInt(id));
  const request = { action: "ACTIVATE", alarm: "CORRUPT" } as const;
  expect(await refusal(ALARM, request)).toContain("maximum number of alarms");
  expect(await refusal(ALARM, { ...request, memberID: 2n ** 63n })).toContain("member not found");
});

test("raising an alarm needs the right to operate the cluster", async () => {
  const { enableAuth, service } = start();
  await enableAuth({ ann: { read: [""], write: [""] } });
  const alarm = { kind: "noSpace", member: 1 };
  const command = { op: "alarm", idempotencyKey: null, alarm, isActive: true };
  const credentials = { token: btoa("ann:secret") };
  const raised = service.call(credentials, { kind: "alarm", command }, { timeoutMs: 1000 });
  await expect(raised).rejects.toMatchObject({ code: "forbidden" });
});

test.each([
  ["NOSPACE", "NOSPACE alarm: writes that add data are rejected"],
  ["CORRUPT", "CORRUPT alarm: writes and deletes are rejected"],
])("the diagnosis reports the %s alarm", async (name, summary) => {
  const { alarm, service } = start();
  await alarm("ACTIVATE", name);
  const diagnostics = () => healthyDiagnostics({ alarms: service.node.status.alarms });
  const { why } = stubMonitor({ diagnostics }).monitor.why();
  expect([why.ok, why.writes.code]).toEqual([false, "alarm"]);
  expect(why.summary).toContain(summary);
});

test("under CORRUPT, a lease cannot be revoked, but expires with its keys", async () => {
  const { alarm, call, node, put, range, refusal } = start();
  const { ID } = await call("/etcdserverpb.Lease/LeaseGrant", { TTL: 5 });
  await put("k", "v", { lease: ID });
  await alarm("ACTIVATE", "CORRUPT");
  expect(await refusal("/etcdserverpb.Lease/LeaseRevoke", { ID })).toBe(CORRUPT);
  node.run(6_000);
  expect((await range("k")).count).toBe(0);
});
