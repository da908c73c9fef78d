/** A simulated cluster with default flags, live registrations, and a client that has just died. */
import { drainMicrotasks } from "bun:jsc";
import { defaultLimits } from "../../../src/actors/limits";
import { ClientNetwork, simulate } from "../../../src/simulation";
import { inspect } from "../../support/inspect";

export const HOLDERS = 12;
const STEP_MS = 100;

export class OutageStage {
  /** The machines of the live registrations. All TTLs are 10 s. */
  holders = [];
  lostCount = 0;
  graceLog = [];
  /** The dead client's keys, and when each vanished, in seconds since the first `awaitLeader`. */
  deadKeys = { registration: "dead", ttl: "ttl" };
  goneAt = {};
  #sinceMs = null;

  constructor({ limits = {}, nodes = 3 } = {}) {
    this.sim = simulate({
      seed: process.env.TEST_SEED ?? 1,
      nodes,
      limits: { ...defaultLimits, ...limits },
      storeLimits: { preallocateBytes: 64 * 1024, reserveBytes: 4096 },
      timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 },
      compaction: { snapshotIntervalMs: 300_000, snapshotEntries: 100_000 },
      onLogLine: (_node, _level, message, facts) => {
        if (message.startsWith("lease grace")) this.graceLog.push([message.split(":")[0], facts]);
      },
    });
    this.sim.leader();
    this.sim.run(1000);
    this.network = new ClientNetwork(this.sim.cluster, { onInternalError: console.error });
  }

  [Symbol.dispose]() {
    this.network.close();
  }

  addClient(options = {}) {
    const host = this.network.addHost(`host${this.network.hosts.length}`);
    return { host, client: host.createClient(options) };
  }

  async addHolders() {
    const onEvent = ({ source, type }) => {
      if (source === "registration" && type === "lost") this.lostCount++;
    };
    for (let index = 0; index < HOLDERS; index++) {
      const { client, host } = this.addClient({ onEvent });
      await this.settle(client.register(`live/${index}`, "up"));
      this.holders.push(host);
      await this.pass(200);
    }
  }

  async addDeadClient() {
    const { client, host } = this.addClient();
    await this.settle(client.register("dead", "up"));
    await this.settle(client.set("ttl", "up", { ttlMs: 10_000 }));
    await this.settle(client.queue("jobs").work(() => {}));
    void client.lock("lock", () => new Promise(() => {}));
    await this.pass(STEP_MS);
    const keys = (await this.settle(Array.fromAsync(client.list()))).map(({ key }) => key);
    this.deadKeys.lock = keys.find((key) => key.includes("lock/"));
    this.deadKeys.worker = keys.find((key) => key.includes("workers/"));
    host.kill();
  }

  /** The leader's state, once it has applied an entry of its own term. */
  get state() {
    const running = this.sim.cluster.leader()?.running;
    const isCurrent = running?.projection.appliedTerm === inspect(running)?.context.currentTerm;
    return running && isCurrent ? running.projection : null;
  }

  async pass(ms) {
    const { sim } = this;
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      const untilMs = sim.nowMs + Math.min(ms, STEP_MS);
      await new Promise(setImmediate);
      do drainMicrotasks();
      while (sim.cluster.step(untilMs));
      if (sim.nowMs < untilMs) sim.run(untilMs - sim.nowMs);
      this.#recordDeletions();
    }
  }

  async until(condition, stepMs = STEP_MS) {
    const endMs = this.sim.nowMs + 200_000;
    while (!condition()) {
      if (this.sim.nowMs > endMs) throw new Error(`timed out: ${condition}`);
      await this.pass(stepMs);
    }
  }

  async settle(promise) {
    await this.until(() => Bun.peek.status(promise) !== "pending", 5);
    return promise;
  }

  async awaitLeader() {
    await this.until(() => this.state !== null, 5);
    this.#sinceMs ??= this.sim.nowMs;
  }

  async restart(downMs, nodes = this.sim.nodes) {
    for (const node of nodes) this.sim.kill(node);
    await this.pass(downMs);
    for (const node of nodes) this.sim.boot(node);
    await this.awaitLeader();
  }

  /** Runs `during` while no client reaches a node, as if the balancer were down. */
  async unreachable(during) {
    this.network.isListening = () => false;
    for (const host of this.network.hosts) host.resetConnections();
    await during();
    this.network.isListening = () => true;
  }

  /** Waits until the dead client's keys are gone, and the holders have noticed any loss. */
  async finish() {
    await this.until(() => Object.keys(this.deadKeys).every((name) => name in this.goneAt));
    await this.pass(5000);
  }

  #recordDeletions() {
    const { state } = this;
    if (state === null || this.#sinceMs === null) return;
    for (const [name, key] of Object.entries(this.deadKeys)) {
      if (!state.get(key)) this.goneAt[name] ??= (this.sim.nowMs - this.#sinceMs) / 1000;
    }
  }
}
