/** Random requests. Few keys, leases and names are used, so that the requests interact. */
import type { Draft } from "../../../../src/api/etcd/protocol/messages";
import type { SeededRandom } from "../../../support/seeded-random";
import type { Method, Request } from "./connection";

export type Call = readonly [method: Method, request: Request];

export const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
/** There are at most 12 keys, because etcd sorts more of them with an unstable algorithm. */
const KEYS = ["a", "a\0", "ab", "b", "c", "d", "\0", "\xff", "\xff\xff", "é"].map(bytes);
const EMPTY = bytes("");
const ENDS = ["", "", "", "", "\xff\xff\xff", "\0", "a", "a\0", "b", "c", "e", "\0\0"].map(bytes);
const VALUES = ["", "1", "2", "\xff\0", '{"a": 1}'].map(bytes);
const INT64_MAX = 2n ** 63n - 1n;
export const LEASES = [77n, 78n, INT64_MAX, -5n];
const WATCH_IDS = [0n, 0n, 0n, 1n, 2n, -7n, 2n ** 53n, 2n ** 53n + 1n, INT64_MAX];
const TARGETS = ["KEY", "VERSION", "CREATE", "MOD", "VALUE"] as const;
export const USERS = ["root", "system:ann", "team/bob"];
export const ROLES = ["root", "app", "é ops"];

export const PASSWORD = "secret";
/** The lowest cost keeps logins cheap. */
export const PASSWORD_HASH = btoa(
  Bun.password.hashSync(PASSWORD, { algorithm: "bcrypt", cost: 4 }),
);

const nested = (success: Draft<"RequestOp">[]) => ({ request_txn: { success } });
export const ALL_KEYS = { key: bytes("\0"), range_end: bytes("\0") };
const READ = { request_range: { key: bytes("a") } };

/**
 * Requests that are not drawn at random, because they are large or rare, or because their
 * difference could leave the servers in different states. They run on an empty store.
 */
export const FIXED_CALLS: readonly Call[] = [
  ["Compact", { revision: 1 }],
  ["Compact", { revision: 1 }],
  ...["c", "b", "a"].map((key): Call => ["Put", { key: bytes(key) }]),
  ["Range", { ...ALL_KEYS, limit: 1, sort_order: "NONE", sort_target: "MOD" }],
  ["DeleteRange", ALL_KEYS],
  ["UserAdd", { name: "cert", options: { no_password: true } }],
  ["UserChangePassword", { name: "cert", hashedPassword: PASSWORD_HASH }],
  ["Txn", { compare: [{ key: bytes("a"), target: "LEASE", result: "LESS", lease: -5n }] }],
  ["Txn", { success: [{ request_range: { key: bytes("a"), revision: -2 } }] }],
  ["Txn", { success: Array(128).fill(READ) }],
  ["Txn", { success: Array(129).fill(READ) }],
  ["Txn", { success: Array(2).fill(nested(Array(100).fill(READ))) }],
  ["Txn", { success: [nested([nested([nested([READ])])])] }],
  ["Txn", { success: [nested([nested([nested([nested([READ])])])])] }],
  ["Txn", { failure: [{ request_put: { key: Buffer.alloc(2 ** 20 + 1) } }] }],
  ["Put", { key: bytes("a"), value: Buffer.alloc(1.6 * 2 ** 20) }],
];

export class Requests {
  readonly #leases: readonly bigint[];

  constructor(
    private readonly random: SeededRandom,
    /** Returns the current revision. */
    private readonly revision: () => number,
  ) {
    this.#leases = random.below(4) === 0 ? LEASES : LEASES.filter((id) => id > 0n);
  }

  #key(): Buffer {
    return this.random.below(60) === 0 ? EMPTY : this.random.pick(KEYS);
  }

  #span(): { key: Buffer; range_end: Buffer } {
    return { key: this.#key(), range_end: this.random.pick(ENDS) };
  }

  #oneIn(count: number): boolean {
    return this.random.below(count) === 0;
  }

  /** A recent revision, or sometimes a future, compacted or invalid one. */
  #someRevision(): number {
    const { below, pick } = this.random;
    const offset = this.#oneIn(2) ? below(4) - 2 : -below(25);
    return this.#oneIn(10) ? pick([-1, 0, 1, 2]) : this.revision() + offset;
  }

  keyCall(): Call {
    const kind = this.random.below(20);
    if (kind < 4) return ["Range", this.#range(this.#oneIn(2) ? this.#someRevision() : 0)];
    if (kind < 10) return ["Put", this.#put()];
    if (kind < 12) return ["DeleteRange", this.#delete()];
    if (kind < 19) return ["Txn", this.#txn(2)];
    return ["Compact", { revision: this.#someRevision(), physical: this.#oneIn(2) }];
  }

  #range(revision: number): Draft<"RangeRequest"> {
    const { pick } = this.random;
    const bound = () => (this.#oneIn(8) ? this.#someRevision() : 0);
    return {
      ...this.#span(),
      limit: pick([0, 0, 0, 1, 2, 3, -1]),
      revision,
      ...(this.#oneIn(2) && {
        sort_order: pick(["NONE", "ASCEND", "DESCEND"] as const),
        sort_target: pick(TARGETS),
      }),
      serializable: this.#oneIn(4),
      keys_only: this.#oneIn(4),
      count_only: this.#oneIn(6),
      min_mod_revision: bound(),
      max_mod_revision: bound(),
      min_create_revision: bound(),
      max_create_revision: bound(),
    };
  }

  #put(): Draft<"PutRequest"> {
    const { pick } = this.random;
    const [ignore_value, ignore_lease] = [this.#oneIn(8), this.#oneIn(8)];
    return {
      key: this.#key(),
      value: ignore_value && !this.#oneIn(10) ? EMPTY : pick(VALUES),
      lease: this.#oneIn(ignore_lease ? 10 : 4) ? pick(this.#leases) : 0n,
      prev_kv: this.#oneIn(3),
      ignore_value,
      ignore_lease,
    };
  }

  #delete(): Draft<"DeleteRangeRequest"> {
    const span = this.#oneIn(2) ? this.#span() : { key: this.#key() };
    return { ...span, prev_kv: this.#oneIn(2) };
  }

  #compare(): Draft<"Compare"> {
    const { below, pick } = this.random;
    // Negative lease IDs are ordered differently.
    const equality = this.#leases === LEASES && { result: pick(["EQUAL", "NOT_EQUAL"] as const) };
    return {
      ...this.#span(),
      result: pick(["EQUAL", "GREATER", "LESS", "NOT_EQUAL"]),
      ...pick<Draft<"Compare">>([
        { target: "VERSION", version: below(4) - 1 },
        { target: "CREATE", create_revision: this.#someRevision() },
        { target: "MOD", mod_revision: this.#someRevision() },
        { target: "VALUE", value: pick(VALUES) },
        { target: "LEASE", lease: pick([0n, ...this.#leases]), ...equality },
      ]),
    };
  }

  /** `depth` limits the nesting of transactions. */
  #txn(depth: number): Draft<"TxnRequest"> {
    const some = <Item>(max: number, make: () => Item) =>
      Array.from({ length: this.random.below(max + 1) }, make);
    return {
      compare: some(2, () => this.#compare()),
      success: some(3, () => this.#operation(depth)),
      failure: some(2, () => this.#operation(depth)),
    };
  }

  #operation(depth: number): Draft<"RequestOp"> {
    if (this.#oneIn(200)) return {};
    const kind = this.random.below(depth === 0 ? 7 : 8);
    if (kind < 3)
      return { request_range: this.#range(this.#oneIn(6) ? Math.max(2, this.#someRevision()) : 0) };
    if (kind < 6) return { request_put: this.#put() };
    if (kind < 7) return { request_delete_range: this.#delete() };
    return { request_txn: this.#txn(depth - 1) };
  }

  /** No lease with keys is short enough to expire during a test. */
  leaseCall(): Call {
    const { pick } = this.random;
    const ID = this.#oneIn(20) ? 0n : pick(this.#leases);
    const grant: Call = ["LeaseGrant", { ID, TTL: pick([9_000, 9_001, 9e9, 9e9 + 1]) }];
    return pick<Call>([
      grant,
      grant,
      grant,
      ["LeaseGrant", { TTL: pick([-1, 0, 1, 2, 3, 60]) }],
      ["LeaseRevoke", { ID }],
      ["LeaseKeepAlive", { ID }],
      ["LeaseTimeToLive", { ID, keys: true }],
      ["LeaseTimeToLive", { ID }],
      ["LeaseLeases", {}],
    ]);
  }

  watchRequest(): Draft<"WatchRequest"> {
    const { pick } = this.random;
    const watch_id = pick(WATCH_IDS);
    if (this.#oneIn(4)) return { cancel_request: { watch_id } };
    const create_request: Draft<"WatchCreateRequest"> = {
      ...this.#span(),
      watch_id,
      start_revision: this.#oneIn(2) ? this.#someRevision() : 0,
      filters: pick([[], [], [], ["NOPUT"], ["NODELETE"], ["NODELETE", "NOPUT"]]),
      prev_kv: this.#oneIn(2),
      fragment: this.#oneIn(4),
      progress_notify: this.#oneIn(4),
    };
    return { create_request };
  }

  permission(): Draft<"Permission"> {
    const permType = this.random.pick(["READ", "WRITE", "READWRITE", "READWRITE"] as const);
    return { ...this.#span(), permType };
  }

  /** Calls that change the password of a user or delete it are not made for `root`. */
  authCall(): Call {
    const { pick } = this.random;
    const name = this.#oneIn(10) ? pick(["", "cert"]) : pick(USERS);
    const other = name === "root" ? "cert" : name;
    const role = this.#oneIn(10) ? pick(["", "unknown"]) : pick(ROLES);
    const perm = this.#oneIn(20) ? null : this.permission();
    return pick<Call>([
      ["UserAdd", { name: other, password: PASSWORD, options: { no_password: other === "cert" } }],
      ["UserGet", { name }],
      ["UserList", {}],
      this.#oneIn(3) ? ["UserDelete", { name: other }] : ["AuthStatus", {}],
      ["UserChangePassword", { name: other, hashedPassword: PASSWORD_HASH }],
      ["UserGrantRole", { user: name, role }],
      ["UserRevokeRole", { name, role }],
      ["RoleAdd", { name: role }],
      ["RoleGet", { role }],
      ["RoleList", {}],
      this.#oneIn(3) ? ["RoleDelete", { role }] : ["RoleGet", { role }],
      ["RoleGrantPermission", { name: role, perm }],
      ["RoleGrantPermission", { name: role, perm }],
      ["RoleRevokePermission", { role, ...this.#span() }],
      ["Authenticate", { name, password: this.#oneIn(8) ? "wrong" : PASSWORD }],
    ]);
  }
}
