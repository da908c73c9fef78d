/**
 * Checks that random reads, writes and transactions get the same responses as from etcd, including
 * revisions. The differences listed in `docs/etcd.md` are excluded.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { toJson } from "../../../src/etcd/protocol/json";
import type { Draft } from "../../../src/etcd/protocol/messages";
import { METHODS, type MethodPath } from "../../../src/etcd/protocol/methods";
import { hasPrograms } from "../../support/requirements";
import { type SeededRandom, seededRandom } from "../../support/seeded-random";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { Cluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";
import { Etcd } from "./programs";

const isPossible = hasPrograms({ etcd: "etcd-server" });
const balsaPort = freePort();
const balsa = new Cluster({ size: 1, flags: ["--etcd", `127.0.0.1:${balsaPort}`] });
const etcd = new Etcd();
const [etcdPort = 0] = etcd.ports;

beforeAll(async () => {
  if (!isPossible) return;
  balsa.start();
  await etcd.start();
  await eventually("Balsa to be healthy", EVENT_MS_MAX, async () =>
    (await fetch(`http://127.0.0.1:${balsaPort}/health`)).ok ? true : null,
  );
});
afterAll(async () => {
  await Promise.all([balsa.dispose(), etcd.stop()]);
});

const REQUESTS = 1_500;
const bytes = (text: string) => Buffer.from(text, "latin1");
/** The empty key is invalid. */
const KEYS = ["a", "a\0", "ab", "b", "c", "d", "\0", "\xff", "\xff\xff", "é", ""].map(bytes);
const NO_END = bytes("");
const LAST = bytes("\xff\xff\xff");
const ENDS = [NO_END, NO_END, LAST, ...["\0", "a", "a\0", "b", "c", "\0\0"].map(bytes)];
const VALUES = ["", "1", "2", "\xff\0"].map(bytes);
const LEASES = [0n, 0n, 77n, 78n];

const TARGETS = ["VERSION", "CREATE", "MOD", "VALUE"] as const;

interface Call {
  readonly path: MethodPath;
  readonly request: object;
}

class Requests {
  /** The revision of the last response. */
  revision = 1;

  constructor(private readonly random: SeededRandom) {}

  next(): Call {
    const { below, pick } = this.random;
    const ID = pick([77n, 78n, 79n]);
    const txn: Call = { path: "/etcdserverpb.KV/Txn", request: this.#txn(2) };
    const deletion: Call = {
      path: "/etcdserverpb.KV/DeleteRange",
      request: { key: pick(KEYS), range_end: pick(ENDS) },
    };
    const compaction: Call = {
      path: "/etcdserverpb.KV/Compact",
      request: { revision: Math.max(2, this.revision - 20) },
    };
    const past = [this.revision + 1, this.revision - 1, this.revision - 30];
    return pick<Call>([
      { path: "/etcdserverpb.KV/Range", request: this.#range(past) },
      { path: "/etcdserverpb.KV/Put", request: this.#put() },
      txn,
      txn,
      txn,
      below(5) === 0 ? compaction : deletion,
      below(3) === 0
        ? { path: "/etcdserverpb.Lease/LeaseRevoke", request: { ID } }
        : { path: "/etcdserverpb.Lease/LeaseGrant", request: { ID, TTL: 9_000 } },
    ]);
  }

  #range(revisions: readonly number[]): Draft<"RangeRequest"> {
    const { below, pick } = this.random;
    const bound = () => pick([0, 0, 0, 0, below(this.revision + 2)]);
    return {
      key: pick(KEYS),
      range_end: pick(ENDS),
      limit: pick([0, 0, 1, 2, 3]),
      revision: pick([0, 0, ...revisions]),
      // Without a sort order, etcd applies the limit before it sorts.
      ...pick<Draft<"RangeRequest">>([
        {},
        { sort_order: "DESCEND" },
        { sort_order: "ASCEND", sort_target: pick(TARGETS) },
        { sort_order: "DESCEND", sort_target: pick(TARGETS) },
      ]),
      keys_only: below(4) === 0,
      count_only: below(6) === 0,
      min_mod_revision: bound(),
      max_mod_revision: bound(),
      min_create_revision: bound(),
      max_create_revision: bound(),
    };
  }

  #put(): Draft<"PutRequest"> {
    const { below, pick } = this.random;
    const value = pick(VALUES);
    return {
      key: pick(KEYS),
      prev_kv: below(2) === 0,
      ...pick<Draft<"PutRequest">>([
        { value, lease: pick(LEASES) },
        { value, lease: pick(LEASES) },
        { ignore_value: true },
        { value, ignore_lease: true },
      ]),
    };
  }

  #compare(): Draft<"Compare"> {
    const { below, pick } = this.random;
    const revision = below(this.revision + 2);
    return {
      key: pick(KEYS),
      range_end: pick(ENDS),
      result: pick(["EQUAL", "GREATER", "LESS", "NOT_EQUAL"]),
      ...pick<Draft<"Compare">>([
        { target: "VERSION", version: below(3) },
        { target: "CREATE", create_revision: revision },
        { target: "MOD", mod_revision: revision },
        { target: "VALUE", value: pick(VALUES) },
        { target: "LEASE", lease: pick(LEASES) },
      ]),
    };
  }

  /** `depth` limits the nesting of transactions. */
  #txn(depth: number): Draft<"TxnRequest"> {
    const { below } = this.random;
    const some = <Item>(max: number, make: () => Item) =>
      Array.from({ length: below(max + 1) }, make);
    return {
      compare: some(2, () => this.#compare()),
      success: some(3, () => this.#operation(depth)),
      failure: some(2, () => this.#operation(depth)),
    };
  }

  #operation(depth: number): Draft<"RequestOp"> {
    const { below, pick } = this.random;
    const kind = below(depth === 2 ? 8 : 6);
    if (kind < 3) return { request_range: this.#range([this.revision]) };
    if (kind < 5 || depth === 0) return { request_put: this.#put() };
    if (kind < 7) return { request_txn: this.#txn(depth - 1) };
    const range_end = pick([NO_END, NO_END, LAST]);
    return { request_delete_range: { key: pick(KEYS), range_end, prev_kv: true } };
  }
}

/** Returns the response without the fields that vary between clusters and etcd versions. */
async function answerAt(port: number, path: MethodPath, body: string) {
  const url = `http://127.0.0.1:${port}/v3${METHODS[path].routes[0]}`;
  const response = await fetch(url, { method: "POST", body });
  const { details, error, header, ...answer } = await response.json();
  return { ...answer, revision: Number(header?.revision ?? 0) };
}

test.skipIf(!isPossible)("random requests get the same responses as from etcd", async () => {
  const requests = new Requests(seededRandom("random requests"));
  for (let count = 0; count < REQUESTS; count++) {
    const { path, request } = requests.next();
    const body = JSON.stringify(toJson(METHODS[path].request, request));
    const [expected, answer] = await Promise.all([
      answerAt(etcdPort, path, body),
      answerAt(balsaPort, path, body),
    ]);
    expect(answer, `${path} ${body}`).toEqual(expected);
    if (expected.revision > 0) requests.revision = expected.revision;
  }
});
