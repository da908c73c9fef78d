/** Clients that compete for locks and elections. Both APIs share the same queues. */
import type { Client } from "../../../src/client";
import type { Work } from "../../../src/client/coordination/locks";
import { textToKey } from "../../../src/model/key";
import { spanOfPrefix } from "../../../src/model/txn";
import { logIndex } from "../../../src/model/types";
import { type ClientHost, endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { LOCKS } from "../check-names";
import type { Run } from "../run";
import { keyBytes, keyOfEtcd, rangeOf, revisionIn, txnOf } from "./key-apis";
import { ADMIN_TOKEN, type Via } from "./programs";
import { maybeShareStreams } from "./shared-streams";

export interface LockClientOptions {
  /** `curl` sends plain HTTP requests, and lets the node grant the lease. */
  readonly via?: Via | "curl";
  readonly name: string;
  readonly ttlMs: number;
  readonly waitMs: number;
  /** How long its holder works before it releases the lock, or dies with it. */
  readonly holdMs: number;
  readonly isGivenBack: boolean;
  /** Whether it is an election, whose winner proclaims a new value. */
  readonly isElection?: boolean;
}

interface Held {
  readonly key: string;
  readonly token: number;
}

const ELECTION = "/v3electionpb.Election";

const waiting = (first: SimulatedNode, { waitMs }: LockClientOptions) => ({
  first,
  timeoutMs: waitMs + 500,
  tries: 2,
});

export class LockClients {
  readonly #run: Run;

  constructor(run: Run) {
    this.#run = run;
  }

  add(node: SimulatedNode, options: LockClientOptions): ClientHost {
    return this.#run.leaseHolders.start("lock", async (host) => {
      if (options.via === "etcd") await this.#byEtcd(host, node, options);
      else if (options.via === "curl") await this.#byCurl(host, node, options);
      else await this.#byRest(host, node, options);
      host.kill();
    });
  }

  /** The keys of the holder and the waiters, with their tokens. */
  entriesOf(name: string): readonly Held[] {
    const { model } = this.#run.order;
    const txn = txnOf(rangeOf(spanOfPrefix(textToKey(`${name}/`))));
    const [[, items]] = JSON.parse(model.read(txn, logIndex(model.lastIndex)).results);
    return items.map((text: string) => {
      const [key, , token] = JSON.parse(text);
      return { key, token };
    });
  }

  async #byRest(host: ClientHost, node: SimulatedNode, options: LockClientOptions): Promise<void> {
    const { isElection, name, ttlMs, waitMs } = options;
    const { leaseHolders, programs } = this.#run;
    const client = maybeShareStreams(this.#run, host, () => programs.client(host, node));
    const work: Work<void> = async (token, signal, key, lease) => {
      leaseHolders.relyOn(`0x${key.slice(name.length + 1)}`, () => lease.remainingMs());
      this.#checkLockOrder(name, { key, token });
      const release = this.#run.heldLocks.hold({ key, token });
      if (isElection) {
        this.#proclaim(host, node, name, { key, token }).catch(programs.tolerate);
        this.#observe(client, name, token, signal).catch(programs.tolerate);
      }
      await this.#work(host, options, signal);
      release();
    };
    await client[isElection ? "elect" : "lock"](name, work, { ttlMs, waitMs, value: host.name });
  }

  async #byCurl(host: ClientHost, node: SimulatedNode, options: LockClientOptions): Promise<void> {
    const { name, ttlMs, waitMs } = options;
    const sentMs = host.surroundings.nowMs();
    const path = `/v1/locks/${name}?wait=${waitMs}ms`;
    const held = await curl(host, node, `POST ${path}`, { ttl: `${ttlMs}ms` });
    if (held === null) return;
    this.#run.leaseHolders.relyOn(held.lease, () => sentMs + ttlMs - host.surroundings.nowMs());
    this.#checkLockOrder(name, held);
    const release = this.#run.heldLocks.hold(held);
    const other = this.#run.programs.anyNode(host);
    const { holder } = (await curl(host, other, `GET /v1/locks/${name}`)) ?? {};
    if (holder && holder.token < held.token) this.#violate(`${holder.key} is shown as the holder`);
    await this.#work(host, options);
    release();
    if (await curl(host, other, `DELETE /v1/locks/${name}?token=${held.token}`)) {
      this.#checkReleased(name, held);
    }
  }

  async #byEtcd(host: ClientHost, first: SimulatedNode, options: LockClientOptions): Promise<void> {
    const session = await this.#run.leaseHolders.openSession(host, first, options.ttlMs);
    if (session === null) return;
    if (options.isElection) await this.#campaign(host, first, options, session.id);
    else await this.#lock(host, first, options, session.id);
    await session.close();
  }

  async #lock(host: ClientHost, first: SimulatedNode, options: LockClientOptions, lease: bigint) {
    const { programs } = this.#run;
    const request = { name: keyBytes(options.name), lease };
    const won = await programs.retryEtcd(
      host,
      waiting(first, options),
      "/v3lockpb.Lock/Lock",
      request,
    );
    if (won === null) return;
    // The response has no token, but its revision is at least that of the entry.
    const held = this.entriesOf(options.name).find(
      ({ key, token }) => key === keyOfEtcd(won.key) && token <= revisionIn(won),
    );
    if (held) this.#checkLockOrder(options.name, held);
    const release = this.#run.heldLocks.hold(held ?? { key: keyOfEtcd(won.key) });
    await this.#work(host, options);
    release();
    const released = await programs.retryEtcd(host, { first }, "/v3lockpb.Lock/Unlock", won);
    if (held && released) this.#checkReleased(options.name, held);
  }

  async #campaign(
    host: ClientHost,
    first: SimulatedNode,
    options: LockClientOptions,
    lease: bigint,
  ) {
    const { programs } = this.#run;
    const request = { name: keyBytes(options.name), lease, value: keyBytes(host.name) };
    const won = await programs.retryEtcd(
      host,
      waiting(first, options),
      `${ELECTION}/Campaign`,
      request,
    );
    if (!won?.leader) return;
    const { leader } = won;
    const held = { key: keyOfEtcd(leader.key), token: leader.rev - 1 };
    this.#checkLockOrder(options.name, held);
    const release = this.#run.heldLocks.hold(held);
    this.#observeByEtcd(host, options.name, held.token).catch(programs.tolerate);
    const value = `${host.name} leads`;
    const proclamation = { leader, value: keyBytes(value) };
    if (await programs.retryEtcd(host, { first }, `${ELECTION}/Proclaim`, proclamation)) {
      this.#checkProclaimed(held, value);
    }
    await this.#work(host, options);
    release();
    if (await programs.retryEtcd(host, { first }, `${ELECTION}/Resign`, { leader })) {
      this.#checkReleased(options.name, held);
    }
  }

  async #work(host: ClientHost, options: LockClientOptions, signal?: AbortSignal): Promise<void> {
    await host.sleep(options.holdMs, signal);
    if (options.isGivenBack) return;
    host.kill();
    await new Promise(() => {});
  }

  /** The client has no method for this route. */
  async #proclaim(host: ClientHost, node: SimulatedNode, name: string, held: Held): Promise<void> {
    const value = `${host.name} leads`;
    const body = { token: held.token, value };
    if (await curl(host, node, `PUT /v1/elections/${name}`, body)) {
      this.#checkProclaimed(held, value);
    }
  }

  /** An observer that starts after an election never sees an earlier leader. */
  async #observe(client: Client, name: string, token: number, signal: AbortSignal): Promise<void> {
    for await (const leader of client.leaders(name, { signal })) {
      if (leader && leader.token < token)
        this.#violate(`${leader.key} is observed as the leader after token ${token}`);
    }
  }

  async #observeByEtcd(host: ClientHost, name: string, token: number): Promise<void> {
    const node = this.#run.programs.anyNode(host);
    const stream = host.etcdStream(node, `${ELECTION}/Observe`, ADMIN_TOKEN);
    stream.send({ name: keyBytes(name) });
    for (;;) {
      const { kv } = await stream.receive();
      if (kv === null || kv.create_revision - 1 < token) {
        this.#violate(`an earlier leader is observed after the leader with token ${token}`);
      }
    }
  }

  /** The holder's entry is older than all others that exist. */
  #checkLockOrder(name: string, { key, token }: Held): void {
    const { model } = this.#run.order;
    const earlier = this.entriesOf(name).filter((entry) => entry.token < token);
    const { createRevision } = model.versionAt(key, model.indexOf(token));
    if (earlier.length === 0 && createRevision === token) return;
    this.#violate(`${key} holds the lock with token ${token} after ${JSON.stringify(earlier)}`);
  }

  #checkReleased(name: string, { key, token }: Held): void {
    const exists = this.entriesOf(name).some((one) => one.key === key && one.token === token);
    if (exists) this.#violate(`${key} still exists after its release`);
  }

  /** A proclamation changes the value of the holder's key, and keeps its token and its lease. */
  #checkProclaimed({ key, token }: Held, value: string): void {
    const { model } = this.#run.order;
    let version = model.versionAt(key, logIndex(model.lastIndex));
    while (version.index > 0 && version.value !== `text ${value}`) {
      version = model.versionAt(key, logIndex(version.index - 1));
    }
    const { lease } = model.versionAt(key, model.indexOf(token));
    if (version.createRevision === token && version.lease === lease) return;
    this.#violate(`${key} lost its token, its lease or the value that it proclaimed`);
  }

  #violate(detail: string): never {
    return this.#run.cluster.violate(LOCKS, detail);
  }
}

/** One HTTP request without retries. Returns the JSON of a success, or null. */
async function curl(host: ClientHost, node: SimulatedNode, line: string, json?: object) {
  const [method = "", path] = line.split(" ");
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}`, "content-type": "application/json" };
  const init = { method, headers, body: JSON.stringify(json) };
  const response = await host.surroundings.fetch(endpointOf(node) + path, init);
  if (response.status === 400) throw new Error(`${line}: ${await response.text()}`);
  return response.ok ? (response.json() as Promise<Held & { lease: string; holder?: Held }>) : null;
}
