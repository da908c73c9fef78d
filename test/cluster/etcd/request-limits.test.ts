/** The largest requests pass through members with the default limits, their logs and snapshots. */
import { expect, test } from "bun:test";
import { REQUEST_LIMIT_CEILINGS } from "../../../src/model/request-limits";
import { withCluster } from "../harness/cluster";
import { freePort } from "../harness/ports";

const { requestBytesMax, txnOperationsMax } = REQUEST_LIMIT_CEILINGS;
const RAISED = [
  "--max-request-bytes",
  `${requestBytesMax}`,
  "--max-txn-ops",
  `${txnOperationsMax}`,
];

test("one member with raised limits writes for a cluster with the defaults", () => {
  const port = freePort();
  const flagsOf = (id: number) => [
    ...["--election-timeout", "3s"],
    ...(id === 1 ? ["--etcd", `127.0.0.1:${port}`, ...RAISED] : []),
  ];
  return withCluster({ flagsOf }, async (cluster) => {
    const send = (id: number, method: string, path: string, body?: BodyInit) =>
      fetch(`http://127.0.0.1:${cluster.node(id).apiPort}${path}?timeout=60s`, {
        method,
        body,
        headers: { accept: body === undefined ? "application/octet-stream" : "application/json" },
      });
    const etcd = async (path: string, body: object) => {
      const init = { method: "POST", body: JSON.stringify(body) };
      return (await fetch(`http://127.0.0.1:${port}/v3/${path}`, init)).json();
    };
    await cluster.caughtUp();
    // Node 1 must forward its writes.
    expect(await etcd("maintenance/transfer-leadership", { targetID: 2 })).toHaveProperty("header");

    const value = (fill: number) => new Uint8Array(requestBytesMax).fill(fill);
    expect((await send(2, "PUT", "/v1/kv/large", value(1).subarray(0, 2 ** 21))).status).toBe(413);
    const { revision } = await (await send(1, "PUT", "/v1/kv/large", value(0xfe))).json();
    const put = { key: btoa("large"), value: value(0xff).toBase64() };
    expect(await etcd("kv/put", put)).toHaveProperty("header");
    // The snapshot then holds the compacted version in the same block as its successor.
    await etcd("kv/put", { key: btoa("other") });
    await etcd("kv/put", { ...put, value: value(0xfd).toBase64() });
    await etcd("kv/compaction", { revision: revision + 2 });

    const keys = Array.from({ length: txnOperationsMax }, (_, at) => btoa(`key/${at}`));
    const txn = {
      compare: keys.map((key) => ({ key, target: "VERSION", version: 0 })),
      success: keys.map((key) => ({ request_put: { key, value: key } })),
      failure: keys.map((key) => ({ request_range: { key } })),
    };
    expect((await etcd("kv/txn", txn)).responses).toHaveLength(txnOperationsMax);

    await cluster.caughtUp();
    expect((await send(3, "POST", "/v1/snapshot", "")).status).toBe(200);
    // Node 3 restarts from its snapshot, and node 2 from its log.
    for (const id of [3, 2]) {
      await cluster.node(id).kill();
      cluster.node(id).start();
      await cluster.caughtUp();
      const stored = await (await send(id, "GET", "/v1/kv/large")).bytes();
      expect(Buffer.compare(stored, value(0xfd))).toBe(0);
      expect((await send(id, "GET", `/v1/kv/key/${txnOperationsMax - 1}`)).status).toBe(200);
    }
  });
}, 240_000);
