/** The dashboard's real model, connected to a simulated cluster with skewed clocks. */
import { drainMicrotasks } from "bun:jsc";
import { NodeMonitor } from "../../../src/observe/node-monitor";
import { simulate } from "../../../src/simulation";
import { ClientNetwork, endpointOf } from "../../../src/simulation/clients/client-network";
import { nextTask } from "../../../src/simulation/cluster/run-async";
import { createFrontEnds } from "../../../src/simulation/node/front-ends";
import { Seeded } from "../../../src/simulation/runtime/seeded";

/** The defaults of `balsa serve`. */
const TIMING = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };
const STEP_MS = 50;
const SKEW_MS_MAX = 600_000;

/** Serves each node with a monitor that watches its statecharts, as `balsa serve` does. */
class MonitoredNetwork extends ClientNetwork {
  readonly #served = new WeakMap();

  constructor(
    cluster,
    readonly monitors,
  ) {
    super(cluster, { onInternalError });
  }

  override getFrontEnds(node) {
    const monitor = this.monitors.get(node);
    if (!this.#served.has(monitor))
      this.#served.set(monitor, createFrontEnds(node, { monitor, onInternalError }));
    return this.#served.get(monitor);
  }
}

function onInternalError(error: unknown): never {
  throw error;
}

/** Replaces the browser's globals until it is disposed. */
export class SimulatedPage {
  readonly sim;
  /** The browser's machine. */
  readonly host;
  model;
  /** Extra latency of a request of the page. */
  delayMsOf = (_url: string) => 0;
  readonly #network;
  readonly #restorers = [];

  constructor(options: { seed: number; nodes: number }) {
    const monitors = new Map();
    const skews = new Seeded(`skews-${options.seed}`);
    const watch = (node, { clock, identity, recovered }) => {
      if (!monitors.has(node)) node.wallOffsetMs = skews.whole(-SKEW_MS_MAX, SKEW_MS_MAX);
      const monitor = new NodeMonitor({
        ...{ identity, recovered, clock, files: null, logger: () => {} },
        diagnostics: () => node.running.actor.diagnostics(),
      });
      monitors.set(node, monitor);
      clock.defer(() => monitor.start());
      return monitor.watch;
    };
    this.sim = simulate({ ...options, streams: true, timing: TIMING, watch });
    this.sim.cluster.runMicrotasks = drainMicrotasks;
    this.#network = new MonitoredNetwork(this.sim.cluster, monitors);
    this.host = this.#network.addHost("browser");
    this.sim.leader();
    this.sim.run(1_000);
  }

  /** Opens the page that node `homeId` serves. */
  async open(homeId: number): Promise<void> {
    const { after, fetch, nowMs, wallMs } = this.host.surroundings;
    const startTimer = (callback, delayMs, repeats) => {
      const timer = { unref: () => timer, cancel: null };
      const fire = () => {
        if (repeats) timer.cancel = after(delayMs, fire);
        callback();
      };
      timer.cancel = after(delayMs, fire);
      return timer;
    };
    this.#replace(globalThis, {
      sessionStorage: { getItem: () => null },
      BroadcastChannel: EventTarget,
      Worker: class {
        postMessage() {}
      },
    });
    const { PageModel } = await import("../../../src/ui/dashboard/live/page-model");
    this.#replace(performance, { now: nowMs });
    this.#replace(Date, { now: wallMs });
    this.#replace(globalThis, {
      location: new URL(endpointOf({ id: homeId })),
      document: { hidden: false, addEventListener: () => {} },
      addEventListener: () => {},
      history: { replaceState: () => {} },
      setTimeout: (callback, delayMs) => startTimer(callback, delayMs, false),
      setInterval: (callback, delayMs) => startTimer(callback, delayMs, true),
      clearTimeout: (timer) => timer?.cancel?.(),
      clearInterval: (timer) => timer?.cancel?.(),
      fetch: async (url, init) => {
        const delayMs = this.delayMsOf(url);
        if (delayMs > 0) await this.host.sleep(delayMs, init.signal);
        return fetch(url, init);
      },
    });
    const members = this.sim.nodes.map((node) => new URL(endpointOf(node)).host);
    this.model = new PageModel(members, { layout: "layout.js", streams: "streams.js" });
    this.model.start();
  }

  /** Advances virtual time, and calls `onStep` every `STEP_MS`. */
  async run(ms: number, onStep = () => {}): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      await nextTask();
      this.sim.run(STEP_MS);
      onStep();
    }
  }

  /** What the headline says, and what the figure draws. */
  get shown() {
    const { headline, state } = this.model.cluster;
    const { faultOf, nodes, sides } = state.value;
    return { ...headline.value, faultOf, nodes, sides };
  }

  #replace(target, values): void {
    for (const [name, value] of Object.entries(values)) {
      const before = Object.getOwnPropertyDescriptor(target, name);
      Object.defineProperty(target, name, { value, configurable: true, writable: true });
      this.#restorers.push(() =>
        before ? Object.defineProperty(target, name, before) : delete target[name],
      );
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.model?.cluster.stop();
    this.#network.close();
    await nextTask();
    for (const restore of this.#restorers.reverse()) restore();
  }
}
