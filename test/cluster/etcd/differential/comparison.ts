/**
 * Sends the same calls to etcd and to Balsa, one at a time, and compares the replies. Both servers
 * must stay in the same state even after an allowed difference. Therefore a call that only one of
 * them denies is repeated there as `root`, and a transaction that Balsa finds invalid is only
 * validated by etcd.
 */
import type { Draft } from "../../../../src/api/etcd/protocol/messages";
import type { Connection, Reply } from "./connection";
import {
  DIFFERENCES,
  type Difference,
  type Exchange,
  isDenied,
  isUnknown,
  type Span,
} from "./differences";
import { bytes, type Call, PASSWORD } from "./requests";
import { Watcher } from "./watcher";

const SIDES = ["etcd", "balsa"] as const;
type Side = (typeof SIDES)[number];
type Both<Value> = Record<Side, Value>;

async function onBoth<Value>(run: (side: Side) => Value | Promise<Value>): Promise<Both<Value>> {
  const [etcd, balsa] = await Promise.all([run("etcd"), run("balsa")]);
  return { etcd, balsa };
}

/** The watch streams of one caller, and the request of each watch. */
interface Watches extends Both<Watcher> {
  readonly requests: Map<string, Draft<"WatchCreateRequest">>;
  /** The streams keep the tokens that opened them, even if the caller logs in again. */
  readonly tokens: Both<string> | undefined;
}

export class Comparison {
  /** The differences that no entry of `DIFFERENCES` allows. */
  readonly unexpected: Reply[] = [];
  readonly allowed = new Set<Difference>();
  /** The number of comparisons. */
  count = 0;
  /** The highest revision that etcd has reported. */
  revision = 1;
  #compactedRevision = 0;
  readonly #tokens = new Map<string, Both<string>>([["forged", { etcd: "a.1", balsa: "a.1" }]]);
  readonly #watches = new Map<string, Watches>();
  readonly #leaseOwners = new Map<bigint, string>();

  constructor(readonly servers: Both<Connection>) {}

  /** A caller that has not logged in sends no token. */
  #send(side: Side, caller: string, [method, request]: Call): Promise<Reply> {
    return this.servers[side].call(method, request, this.#tokens.get(caller)?.[side]);
  }

  logIn(name: string): Promise<Reply> {
    return this.call("anonymous", ["Authenticate", { name, password: PASSWORD }]);
  }

  /** Compares one call, and returns etcd's reply. */
  async call(caller: string, call: Call): Promise<Reply> {
    const [method, request] = call;
    // These calls would race with the delivery of events, or end a stream.
    const revokesRights = /^(Role|User)(Revoke|Delete)|RoleGrant/.test(method);
    if (revokesRights || method === "Compact") await this.compareEvents();
    if (/^User(Delete|ChangePassword)/.test(method)) await this.closeWatches(request.name);

    const replies =
      method === "Txn"
        ? await this.#transact(caller, call)
        : await onBoth((side) => this.#send(side, caller, call));
    const isAllowed = await this.#compare(caller, method, request, replies);
    const denying = SIDES.filter((side) => isDenied(replies[side]));
    if (isAllowed && denying.length === 1 && !isUnknown(replies.balsa)) {
      // The keys of a lease depend on the caller.
      for (const side of method === "LeaseTimeToLive" ? SIDES : denying) {
        replies[side] = await this.#send(side, "root", forValidation(call, replies.balsa));
      }
      await this.#compare("root", method, request, replies);
    }
    await this.#record(caller, call, replies);
    if (revokesRights) await this.compareEvents();
    return replies.etcd;
  }

  async #transact(caller: string, call: Call): Promise<Both<Reply>> {
    const balsa = await this.#send("balsa", caller, call);
    return { balsa, etcd: await this.#send("etcd", caller, forValidation(call, balsa)) };
  }

  async #record(caller: string, [method, request]: Call, replies: Both<Reply>): Promise<void> {
    const { balsa, etcd } = replies;
    if (etcd.error !== undefined) return;
    this.revision = Math.max(this.revision, Number(etcd.header?.revision ?? 0));
    if (method === "Authenticate") {
      this.#tokens.set(request.name, { etcd: etcd.token, balsa: balsa.token });
    } else if (method === "LeaseGrant" && request.ID) {
      this.#leaseOwners.set(request.ID, caller);
    } else if (method === "LeaseGrant") {
      // The servers chose different IDs, so no later call may see these leases.
      await onBoth((side) =>
        this.#send(side, "root", ["LeaseRevoke", { ID: BigInt(replies[side].ID ?? 0) }]),
      );
    } else if (method === "Compact") {
      this.#compactedRevision = request.revision;
    } else if (method === "UserDelete") {
      await this.#compareOrphans(request.name);
    } else if (method === "AuthDisable") {
      for (const name of this.#tokens.keys()) if (name !== "forged") this.#tokens.delete(name);
    }
  }

  /** Compares the leases of a deleted user, and revokes on etcd those that Balsa has revoked. */
  async #compareOrphans(user: string): Promise<void> {
    for (const [ID, owner] of this.#leaseOwners) {
      if (owner !== user) continue;
      const states = await onBoth(async (side) => {
        const lease = await this.#send(side, "root", ["LeaseTimeToLive", { ID, keys: true }]);
        return { exists: "grantedTTL" in lease, keyCount: lease.keys?.length ?? 0 };
      });
      const isRevoked = await this.#compare("root", "orphan", { ID }, states);
      if (isRevoked) await this.#send("etcd", "root", ["LeaseRevoke", { ID }]);
    }
  }

  /** Returns true if the replies differ in an allowed way. */
  async #compare(
    caller: string,
    method: Exchange["method"],
    request: Exchange["request"],
    replies: Both<Reply>,
    tokens = this.#tokens.get(caller),
  ): Promise<boolean> {
    this.count++;
    const exchange: Exchange = {
      ...structuredClone(replies),
      caller,
      method,
      request,
      compactedRevision: this.#compactedRevision,
      isSignedIn: async () =>
        !isUnknown(await this.servers.etcd.call("Range", { key: bytes("a") }, tokens?.etcd)),
      mayRead: (span) => this.#permits(caller, { request_range: span }),
      mayWrite: (span) => this.#permits(caller, { request_delete_range: span }),
      readLease: async (ID) => {
        // The server that denied the call still has the earlier state.
        const side = isDenied(replies.etcd) ? "etcd" : "balsa";
        const { keys = [] } = await this.#send(side, "root", [
          "LeaseTimeToLive",
          { ID, keys: true },
        ]);
        const spans = keys.map((key: string): Span => ({ key: Buffer.from(key, "base64") }));
        return { owner: this.#leaseOwners.get(ID), spans };
      },
    };
    for (const difference of DIFFERENCES)
      if (difference.erase?.(exchange)) this.allowed.add(difference);
    if (Bun.deepEquals(exchange.etcd, exchange.balsa)) return false;
    for (const difference of DIFFERENCES) {
      if (!(await difference.allows?.(exchange))) continue;
      this.allowed.add(difference);
      return true;
    }
    const { balsa, etcd } = exchange;
    this.unexpected.push({ caller, method, request: toText(request), etcd, balsa });
    return false;
  }

  /** Queries etcd's permissions with an operation in a branch that does not run. */
  async #permits(caller: string, operation: Draft<"RequestOp">): Promise<boolean> {
    return !isDenied(await this.#send("etcd", caller, ["Txn", { failure: [operation] }]));
  }

  async watch(
    caller: string,
    { cancel_request, create_request }: Draft<"WatchRequest">,
  ): Promise<void> {
    const watches = this.#watches.get(caller) ?? {
      ...(await onBoth(
        (side) => new Watcher(this.servers[side], this.#tokens.get(caller)?.[side]),
      )),
      requests: new Map(),
      tokens: this.#tokens.get(caller),
    };
    this.#watches.set(caller, watches);
    if (!create_request) {
      await this.compareEvents();
      await onBoth((side) => watches[side].cancel(`${cancel_request?.watch_id}`));
      await this.#compareResponses(caller, watches);
      return;
    }
    const replies = await onBoth((side) => watches[side].create(create_request));
    await this.#compare(caller, "Watch", create_request, replies, watches.tokens);
    const { canceled, watch_id = "0" } = replies.etcd;
    // If only one server has created the watch, their later IDs differ.
    const haveDiverged = canceled !== replies.balsa.canceled;
    if (haveDiverged || SIDES.some((side) => replies[side].error)) return this.#close(caller);
    if (canceled) return;
    watches.requests.set(watch_id, create_request);
    const { start_revision = 0 } = create_request;
    // etcd replays past events in the background, and reports no progress before a future start.
    if (start_revision > 0) await this.compareEvents(start_revision);
  }

  /** Waits until all watches have reached a new revision of at least `revision`. */
  async compareEvents(revision = 0): Promise<void> {
    const open = [...this.#watches].filter(([, { etcd }]) => etcd.active.size > 0);
    if (open.length === 0) return;
    // The write makes sure that an earlier progress notification cannot end the wait.
    do await this.call("root", ["Put", { key: bytes("tick") }]);
    while (this.revision < revision && this.unexpected.length === 0);
    for (const [caller, watches] of open) {
      const progress = await onBoth((side) => watches[side].catchUp(this.revision));
      await this.#compareResponses(caller, watches);
      if (watches.etcd.active.size === 0) continue;
      await this.#compare(
        caller,
        "progress",
        {},
        { etcd: progress.etcd ?? {}, balsa: progress.balsa ?? {} },
      );
    }
  }

  async #compareResponses(caller: string, watches: Watches): Promise<void> {
    const { balsa, etcd } = await onBoth((side) => watches[side].take());
    for (const id of Object.keys({ ...etcd, ...balsa })) {
      const replies = {
        etcd: { responses: etcd[id] ?? [] },
        balsa: { responses: balsa[id] ?? [] },
      };
      const request = watches.requests.get(id) ?? {};
      await this.#compare(caller, "events", request, replies);
      // From now on, the watch has caught up.
      watches.requests.set(id, { ...request, start_revision: 0 });
      if (watches.balsa.active.has(id) || !watches.etcd.active.has(id)) continue;
      await watches.etcd.cancel(id);
      watches.etcd.take();
    }
  }

  /** Closes the streams of one caller, or of all. */
  async closeWatches(caller?: string): Promise<void> {
    if (caller !== undefined && !this.#watches.has(caller)) return;
    await this.compareEvents();
    for (const name of caller === undefined ? this.#watches.keys() : [caller]) this.#close(name);
  }

  #close(caller: string): void {
    for (const side of SIDES) this.#watches.get(caller)?.[side].close();
    this.#watches.delete(caller);
  }
}

/** Moves a transaction that Balsa has found invalid into a branch that does not run. */
const forValidation = (call: Call, balsa: Reply): Call =>
  /duplicate key/.test(balsa.error) ? ["Txn", { failure: [{ request_txn: call[1] }] }] : call;

/** Formats a request without its zero values. */
const toText = (request: object): string =>
  JSON.stringify(request, function (this: Reply, name, value) {
    if (this[name] instanceof Buffer) return this[name].toString("latin1", 0, 20) || undefined;
    return (typeof value === "bigint" && value !== 0n ? `${value}` : value) || undefined;
  });
