/** Every way to write or delete follows the same rules, whichever front end it comes through. */
import { describe, expect, test } from "bun:test";
import {
  deleteTxn,
  IF_ABSENT,
  IF_PRESENT,
  ifRevision,
  setTxn,
} from "../../../src/model/single-key";
import { KEY_BYTES } from "../../../src/store/kv/memory-usage";
import { bytes } from "../etcd/test-calls";
import { testApi } from "../rest/test-api";
import { frontEndsOf } from "./front-ends";
import { command, text } from "./test-service";

const [LEASE, LOCK_LEASE, NEW_LEASE] = [0x71, 0x72, 0x73];
/** The revisions of "app/a" and of the entry of the lock "app/lock". */
const [A_REVISION, TOKEN] = [1, 3];
const HOLDER = "app/lock/72";
const NEW = text("new");
const QUOTA = 100_000;

const txn = (members) => command("txn", { compares: [], failure: [], ...members });
const put = (key, more = {}) => ({
  op: "put",
  key,
  value: NEW,
  lease: 0,
  wantsPrevious: false,
  ...more,
});
const remove = (key, end = null) => ({ op: "delete", key, end, wantsPrevious: false });
const A_EXISTS = { key: "app/a", end: null, target: "version", relation: "greater", operand: 0 };

const kv = (method, message) => [`/etcdserverpb.KV/${method}`, message];
const a = { key: bytes("app/a") };
const aNew = { ...a, value: bytes("new") };
const bNew = { key: bytes("app/b"), value: bytes("new") };
const ETCD_A_EXISTS = { ...a, target: "VERSION", result: "GREATER", version: 0 };
const leader = { key: bytes(HOLDER), rev: TOKEN + 1 };
const restTxn = (body) => ({ rest: ["POST", "/v1/txn", body], line: { txn: body } });

/**
 * `changes`: the keys that it sets (+) or deletes (-). `audit`: the action and what it names.
 * `kind`: its label in the metrics. `freesSpace`: it works however the cluster is full.
 * `overwrites`: it works at the memory quota. `rest`, `line`, `etcd` and `call` are its forms,
 * where that front end has it.
 */
const WAYS = {
  "POST /set": {
    changes: ["+app/a"],
    audit: ["set", "app/a"],
    overwrites: true,
    rest: ["POST", "/set", { key: "app/a", value: "new" }],
  },
  put: {
    changes: ["+app/a"],
    audit: ["set", "app/a"],
    overwrites: true,
    rest: ["PUT", "/v1/kv/app%2Fa", "new"],
    line: { set: "app/a", value: "new" },
    etcd: kv("Put", aNew),
    call: txn(setTxn("app/a", NEW)),
  },
  "put if absent": {
    changes: ["+app/b"],
    audit: ["set", "app/b"],
    rest: ["PUT", "/v1/kv/app%2Fb", "new", { "if-none-match": "*" }],
    line: { set: "app/b", value: "new", if_revision: 0 },
    call: txn(setTxn("app/b", NEW, IF_ABSENT)),
  },
  "put at a revision": {
    changes: ["+app/a"],
    audit: ["set", "app/a"],
    overwrites: true,
    rest: ["PUT", "/v1/kv/app%2Fa", "new", { "if-match": `"${A_REVISION}"` }],
    line: { set: "app/a", value: "new", if_revision: A_REVISION },
    call: txn(setTxn("app/a", NEW, ifRevision(A_REVISION))),
  },
  "put at one of several revisions": {
    changes: ["+app/a"],
    audit: ["set", "app/a"],
    overwrites: true,
    rest: ["PUT", "/v1/kv/app%2Fa", "new", { "if-match": `"99", "${A_REVISION}"` }],
    call: txn(setTxn("app/a", NEW, ifRevision(99, A_REVISION))),
  },
  "put with a lease": {
    changes: ["+app/a"],
    audit: ["set", "app/a"],
    overwrites: true,
    rest: ["PUT", `/v1/kv/app%2Fa?lease=${LEASE}`, "new"],
    line: { set: "app/a", value: "new", lease: `${LEASE}` },
    etcd: kv("Put", { ...aNew, lease: BigInt(LEASE) }),
    call: txn(setTxn("app/a", NEW, undefined, LEASE)),
  },
  "put with a TTL": {
    changes: ["+app/a"],
    audit: ["set", "app/a"],
    rest: ["PUT", "/v1/kv/app%2Fa?ttl=1h", "new"],
    line: { set: "app/a", value: "new", ttl: "1h" },
  },
  touch: {
    changes: ["+app/a"],
    audit: ["txn", "app/a"],
    ...restTxn({ then: [{ touch: "app/a", ttl: "1h" }] }),
  },
  increment: {
    changes: ["+app/b"],
    audit: ["txn", "app/b"],
    ...restTxn({ then: [{ increment: "app/b", ttl: "1h" }] }),
  },
  "put that returns the previous value": {
    changes: ["+app/a"],
    audit: ["txn", "app/a"],
    overwrites: true,
    etcd: kv("Put", { ...aNew, prev_kv: true }),
    call: txn({ success: [put("app/a", { wantsPrevious: true })] }),
  },
  delete: {
    changes: ["-app/a"],
    audit: ["delete", "app/a"],
    freesSpace: true,
    rest: ["DELETE", "/v1/kv/app%2Fa"],
    line: { delete: "app/a" },
    etcd: kv("DeleteRange", a),
    call: txn(deleteTxn("app/a")),
  },
  "delete at a revision": {
    changes: ["-app/a"],
    audit: ["delete", "app/a"],
    freesSpace: true,
    rest: ["DELETE", "/v1/kv/app%2Fa", undefined, { "if-match": `"${A_REVISION}"` }],
    line: { delete: "app/a", if_revision: A_REVISION },
    call: txn(deleteTxn("app/a", ifRevision(A_REVISION))),
  },
  "delete if present": {
    changes: ["-app/a"],
    audit: ["delete", "app/a"],
    freesSpace: true,
    rest: ["DELETE", "/v1/kv/app%2Fa", undefined, { "if-match": "*" }],
    call: txn(deleteTxn("app/a", IF_PRESENT)),
  },
  "delete that returns the previous value": {
    changes: ["-app/a"],
    audit: ["txn", "app/a"],
    freesSpace: true,
    etcd: kv("DeleteRange", { ...a, prev_kv: true }),
    call: txn({ success: [{ ...remove("app/a"), wantsPrevious: true }] }),
  },
  "delete a prefix": {
    changes: ["-app/p/1", "-app/p/2"],
    audit: ["txn", ["app/p/", "app/p0"]],
    freesSpace: true,
    ...restTxn({ then: [{ delete_prefix: "app/p/" }] }),
    etcd: kv("DeleteRange", { key: bytes("app/p/"), range_end: bytes("app/p0") }),
    call: txn({ success: [remove("app/p/", "app/p0")] }),
  },
  "transaction that deletes and puts": {
    changes: ["-app/a", "+app/b"],
    audit: ["txn", "app/a", "app/b"],
    overwrites: true,
    ...restTxn({ then: [{ delete: "app/a" }, { set: "app/b", value: "new" }] }),
    etcd: kv("Txn", { success: [{ request_delete_range: a }, { request_put: bNew }] }),
    call: txn({ success: [remove("app/a"), put("app/b")] }),
  },
  "transaction that only deletes": {
    changes: ["-app/a"],
    audit: ["txn", "app/a"],
    freesSpace: true,
    ...restTxn({ if: [{ key: "app/a", exists: true }], then: [{ delete: "app/a" }] }),
    etcd: kv("Txn", { compare: [ETCD_A_EXISTS], success: [{ request_delete_range: a }] }),
    call: txn({ compares: [A_EXISTS], success: [remove("app/a")] }),
  },
  "nested transaction": {
    changes: ["+app/b"],
    audit: ["txn", "app/b"],
    etcd: kv("Txn", { success: [{ request_txn: { success: [{ request_put: bNew }] } }] }),
    call: txn({ success: [{ op: "txn", compares: [], success: [put("app/b")], failure: [] }] }),
  },
  "revoke a lease": {
    changes: ["-app/leased"],
    audit: ["revoke lease", `${LEASE}`],
    kind: "revoke",
    freesSpace: true,
    rest: ["DELETE", `/v1/leases/${LEASE}`],
    etcd: ["/etcdserverpb.Lease/LeaseRevoke", { ID: BigInt(LEASE) }],
    call: command("revoke", { leases: [LEASE], isExpiry: false }),
  },
  "take a lock": {
    changes: ["+app/free/73"],
    audit: ["txn", "app/free/73"],
    kind: "lock",
    auditWithoutRight: ["lock", "app/free"],
    rest: ["POST", "/v1/locks/app%2Ffree", { lease: `${NEW_LEASE}` }],
    etcd: ["/v3lockpb.Lock/Lock", { name: bytes("app/free"), lease: BigInt(NEW_LEASE) }],
    call: { kind: "lock", name: "app/free", lease: { id: NEW_LEASE }, value: NEW, waitMs: 0 },
  },
  proclaim: {
    changes: [`+${HOLDER}`],
    audit: ["txn", HOLDER],
    overwrites: true,
    kind: "proclaim",
    auditWithoutRight: ["proclaim", "app/lock"],
    rest: ["PUT", "/v1/elections/app%2Flock", { token: TOKEN, value: "new" }],
    etcd: ["/v3electionpb.Election/Proclaim", { leader, value: bytes("new") }],
    call: { kind: "proclaim", name: "app/lock", token: TOKEN, value: NEW },
  },
  "release a lock by its token": {
    changes: [`-${HOLDER}`],
    audit: ["txn", HOLDER],
    kind: "unlock",
    auditWithoutRight: ["unlock", "app/lock"],
    freesSpace: true,
    rest: ["DELETE", `/v1/locks/app%2Flock?token=${TOKEN}`],
    etcd: ["/v3electionpb.Election/Resign", { leader }],
    call: { kind: "unlock", name: "app/lock", token: TOKEN },
  },
  "release a lock by its key": {
    changes: [`-${HOLDER}`],
    audit: ["txn", HOLDER],
    kind: "unlockKey",
    freesSpace: true,
    etcd: ["/v3lockpb.Lock/Unlock", { key: bytes(HOLDER) }],
    call: { kind: "unlockKey", key: HOLDER },
  },
  "add a job": {
    changes: ["+app/q/jobs/b", "+app/q/ready/POSITION/b"],
    audit: ["txn", "app/q/jobs/b"],
    rest: ["POST", "/v1/jobs", { queue: "app/q", id: "b", value: "new" }],
    line: { add: "app/q", jobs: [{ id: "b", value: "new" }] },
  },
  "add a job in a transaction": {
    changes: ["-app/a", "+app/q/jobs/b", "+app/q/ready/POSITION/b"],
    audit: ["txn", "app/a", "app/q/jobs/b"],
    ...restTxn({
      then: [{ delete: "app/a" }, { add_job: { queue: "app/q", id: "b", value: "n".repeat(500) } }],
    }),
  },
  "cancel a job": {
    changes: ["-app/q/jobs/a", "-app/q/ready/POSITION/a"],
    audit: ["txn", "app/q/jobs/a"],
    freesSpace: true,
    ...restTxn({ then: [{ cancel_job: { queue: "app/q", id: "a" } }] }),
  },
};
const FORMS = {
  REST: "rest",
  "a batch stream": "line",
  gRPC: "etcd",
  gateway: "etcd",
  "service.call": "call",
};

/** ann may write below "app/" and eve below "other/". Keys, leases and the lock are ann's. */
async function start(nodes = 1) {
  const records = [];
  const api = testApi({
    nodes,
    limits: { quotaBytes: QUOTA },
    audit: (record) => records.push(record),
  });
  const call = (token, request) => api.service.call({ token }, request, { timeoutMs: 5000 });
  const add = async (name, prefix) => {
    const rights = { read: [prefix], write: [prefix], cluster: "none" };
    const authMethod = { kind: "token", expiresMs: null };
    return (await call(null, { kind: "addAccount", name, rights, authMethod })).token;
  };
  const [ann, eve] = [await add("ann", "app/"), await add("eve", "other/")];
  const { administrator } = await call(null, { kind: "enableAuth", administrator: "admin" });
  const asAdmin = (request) => call(administrator.token, request);
  for (const lease of [LEASE, LOCK_LEASE, NEW_LEASE]) {
    await call(ann, command("grant", { lease, ttlMs: 3_600_000 }));
  }
  const old = (key, lease = 0) => put(key, { value: text("old"), lease });
  await call(ann, txn({ success: ["app/a", "app/p/1", "app/p/2"].map((key) => old(key)) }));
  await call(ann, txn({ success: [old("app/leased", LEASE)] }));
  await call(ann, txn({ success: [old(HOLDER, LOCK_LEASE)] }));
  await api.send("POST", "/v1/jobs", {
    body: JSON.stringify({ queue: "app/q", id: "a", value: "old" }),
    headers: { authorization: `Bearer ${ann}` },
  });
  const { node } = api;
  const before = node.items;
  records.length = 0;

  const frontEnds = frontEndsOf(api);
  /** How often each of the two ports has counted a kind of request with a result. */
  const counts = async (kind, code) => {
    const series = `balsa_requests_total{kind="${kind}",code="${code}"} `;
    const countIn = (lines) => lines.find((line) => line.startsWith(series))?.slice(series.length);
    return (await frontEnds.metrics(ann)).map((lines) => Number(countIn(lines) ?? 0));
  };
  const changes = () => {
    const after = node.items;
    const keys = [...new Set([...before.keys(), ...after.keys()])].sort();
    return keys
      .filter((key) => key.startsWith("app/"))
      .filter((key) => before.get(key)?.modRevision !== after.get(key)?.modRevision)
      .map((key) => `${after.has(key) ? "+" : "-"}${key.replace(/\d{24}/, "POSITION")}`);
  };
  return { ...api, ann, asAdmin, changes, counts, eve, frontEnds, records };
}

async function fillDisk(node) {
  node.simulated.disk.capacityBytes = node.simulated.disk.usedBytes;
  const fill = () => node.put([["filler", "x".repeat(100)]]).catch(({ code }) => code);
  while ((await fill()) !== "out_of_space");
}

const alarm = (isActive) => command("alarm", { alarm: { kind: "noSpace", member: 1 }, isActive });

/** The ways of being full. Each returns a function that frees the space again. */
const FILLS = {
  async "a full disk"({ node }) {
    const { disk } = node.simulated;
    const { capacityBytes } = disk;
    await fillDisk(node);
    return () => {
      disk.capacityBytes = capacityBytes;
      node.run(3000);
    };
  },
  async "a full quota"({ asAdmin, node }) {
    const freeBytes = 0.95 * QUOTA - node.projection.memoryUsage.dataBytes;
    await asAdmin(txn(setTxn("z", text("x".repeat(freeBytes - KEY_BYTES - 1)))));
    return () => asAdmin(txn(deleteTxn("z")));
  },
  async "the NOSPACE alarm"({ asAdmin }) {
    await asAdmin(alarm(true));
    return () => asAdmin(alarm(false));
  },
};

/** Runs `work` while the cluster is full. */
async function whileFull(world, fill, work) {
  const free = await FILLS[fill](world);
  world.records.length = 0;
  await work();
  await free();
  world.records.length = 0;
}

/** Makes the leader commit the next write and crash before this node gets the result. */
function loseLeaderAfterCommit(node) {
  const { cluster } = node;
  node.intercept = ({ command }, proceed) => {
    const isRead = command === undefined || command.success?.every(({ op }) => op === "range");
    if (isRead || command.op === "renew") return proceed();
    node.intercept = null;
    cluster.network.cut(2, 1);
    cluster.clock.schedule(50, () => cluster.node(2).kill());
    return proceed();
  };
}

describe.each(Object.keys(WAYS))("%s", (name) => {
  const way = WAYS[name];
  const { freesSpace = false, kind = "txn", overwrites = false } = way;
  const worksWith = (fill) => freesSpace || (overwrites && fill === "a full quota");

  describe.each(Object.keys(FORMS).filter((one) => FORMS[one] in way))("through %s", (frontEnd) => {
    const send = (world, sender) => world.frontEnds[frontEnd](way[FORMS[frontEnd]], sender);

    const takesKey = FORMS[frontEnd] !== "etcd" && kind !== "revoke";
    const canRetry = takesKey && ["txn", "lock"].includes(kind);
    /** The first retry of a lock rewrites its entry, so that no earlier attempt can withdraw it. */
    const rewrites = canRetry && kind === "lock" ? 1 : 0;

    /** Expects one result from the response, the metrics and the audit log. */
    async function expectResult(world, account, result, idempotencyKey?: string) {
      const before = await world.counts(kind, result);
      expect(await send(world, { token: world[account], idempotencyKey })).toBe(result);
      expect(await world.counts(kind, result)).toEqual(before.map((count) => count + 1));
      const [action, ...of] = (result === "forbidden" && way.auditWithoutRight) || way.audit;
      const end =
        result === "ok" ? { outcome: "applied" } : { outcome: "not_applied", code: result };
      expect(world.records.splice(0)).toMatchObject([{ account, action, of, ...end }]);
      expect(world.changes()).toEqual(result === "ok" ? way.changes : []);
      expect(world.internalErrors).toEqual([]);
    }

    test("needs an account with the right, and is audited and counted", async () => {
      const world = await start();
      expect(await send(world, {})).toBe("unauthenticated");
      world.records.length = 0;
      await expectResult(world, "eve", "forbidden");
      await expectResult(world, "ann", "ok");
    });

    const key = canRetry ? "once" : undefined;
    const retry = (world) => send(world, { token: world.ann, idempotencyKey: key });

    test.each(Object.keys(FILLS).filter(worksWith))("works with %s", async (fill) => {
      const world = await start();
      await whileFull(world, fill, async () => {
        await expectResult(world, "ann", "ok", key);
        const { revision } = world.node.projection;
        if (canRetry) expect(await retry(world)).toBe("ok");
        expect(world.node.projection.revision).toBe(revision);
      });
    });

    const refusing = Object.keys(FILLS).filter((fill) => !worksWith(fill));
    if (refusing.length > 0) {
      test(`is refused with ${refusing.join(", ")}, unless it is a retry`, async () => {
        const world = await start();
        for (const fill of refusing) {
          const refused = () =>
            expectResult(world, "ann", "out_of_space", key && fill.replaceAll(" ", "-"));
          await whileFull(world, fill, refused);
        }
        await expectResult(world, "ann", "ok", key);
        for (const [at, fill] of canRetry ? refusing.entries() : []) {
          await whileFull(world, fill, async () => {
            const revision = world.node.projection.revision + (at === 0 ? rewrites : 0);
            expect([await retry(world), world.node.projection.revision]).toEqual(["ok", revision]);
          });
        }
      });
    }

    test("is applied once if the leader dies, and retried only where that is safe", async () => {
      const world = await start(3);
      const { node } = world;
      const { revision } = node.projection;
      const sender = { token: world.ann, ...(takesKey && { idempotencyKey: "once" }) };
      // The service gives the writes of a lock their own idempotency key.
      const isRetried = takesKey || !["txn", "revoke"].includes(kind);
      loseLeaderAfterCommit(node);
      expect(await send(world, sender)).toBe(isRetried ? "ok" : "unknown");
      node.run(5000);
      expect(node.cluster.node(2).running).toBeNull();
      if (canRetry) {
        expect(await send(world, sender)).toBe("ok");
      }
      const writes = node.projection.revision - revision;
      expect([world.changes(), writes]).toEqual([way.changes, 1 + rewrites]);
    });
  });
});

describe.each(Object.keys(FILLS))("with %s", (fill) => {
  test("every change of accounts works, and so does a session for deletes", async () => {
    const world = await start();
    const { asAdmin } = world;
    const rights = { read: [], write: [], cluster: "none" };
    const authMethod = { kind: "token", expiresMs: null };
    await whileFull(world, fill, async () => {
      await asAdmin({ kind: "addAccount", name: "successor", rights, authMethod });
      await asAdmin({ kind: "setRights", name: "eve", rights });
      await asAdmin({ kind: "removeAccount", name: "ann" });
      const session = await asAdmin(command("openSession", { nonce: "a".repeat(11) }));
      await asAdmin(txn({ ...deleteTxn("app/a"), idempotencyKey: `${session}.0.1` }));
    });
    expect(world.changes()).toEqual(["-app/a"]);
    expect(await world.frontEnds.REST(WAYS.delete.rest, { token: world.ann })).toBe(
      "unauthenticated",
    );
  });
});
