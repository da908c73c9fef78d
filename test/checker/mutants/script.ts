/** Runs a scripted scenario on a healthy cluster, with all invariants. */

import { textToKey } from "../../../src/model/key";
import { nodeId } from "../../../src/model/types";
import { Simulation } from "../../../src/simulation/cluster/simulation";
import type { WriteCall } from "../../../src/simulation/cluster/write-call";
import { calmNetwork } from "../../../src/simulation/network/network";
import type { NodeRecipe, SimulatedNode } from "../../../src/simulation/node/node";
import type { CheckName } from "../checks";
import { Run } from "../run";
import type { Scenario, Setup, SnapshotSetup } from "../scenario";

/** A script's access to the test kit and the underlying run. */
export interface Stage {
  readonly kit: Simulation;
  readonly run: Run;
  /** Sends a read and checks it against the log order. */
  read(node: SimulatedNode): void;
  /** Sends a write without an idempotency key and checks it against the log order. */
  write(node: SimulatedNode, text: string): void;
  /** Advances time until the condition holds. Violates `check` if that takes over `ms`. */
  demand(check: CheckName, condition: () => boolean, ms: number): void;
}

export interface Script {
  readonly setup?: Partial<Setup>;
  /** Number of seeds needed to hit the right timing, or 1 if the script is deterministic. */
  readonly seedsMax: number;
  play(stage: Stage): void;
}

/** How long a client waits. Units: ms. */
export const CLIENT_TIMEOUT_MS = 2000;

/** Sets "key" without a condition or an idempotency key. */
export const plainWrite = (text: string): WriteCall => ({
  op: "set",
  key: textToKey("key"),
  value: { kind: "text", text },
  condition: null,
  idempotencyKey: null,
});

/** Takes snapshots only on request, each in one chunk. */
export const onRequest: SnapshotSetup = {
  entries: 1_000_000,
  intervalMs: 3_600_000,
  logBytesMin: 1_000_000_000,
  blockBytes: 512,
  chunkBytes: 256 * 1024,
  chunksMax: 1,
};

export const calmSetup: Setup = {
  nodes: 3,
  keys: ["key"],
  timing: { electionTimeoutMs: 150, heartbeatIntervalMs: 40 },
  network: calmNetwork,
  streams: false,
  syncMsMean: 0.1,
  segmentBytesMax: 16 * 1024,
  snapshots: onRequest,
  kinds: [],
};

/** Plays the script once. Errors: `InvariantViolation`. */
export function playScript(script: Script, seed: string, recipe: Partial<NodeRecipe>): void {
  const setup = { ...calmSetup, ...script.setup };
  const core = Array.from({ length: setup.nodes }, (_, position) => nodeId(position + 1));
  const scenario: Scenario = { seed, setup, durationMs: 0, actions: [], core };
  const run = new Run(scenario, recipe);
  run.cluster.boot();
  let clients = 0;
  const write = (node: SimulatedNode, text: string) =>
    run.cluster.act(() => run.clients.write(++clients, node, plainWrite(text), CLIENT_TIMEOUT_MS));
  const read = (node: SimulatedNode) =>
    run.cluster.act(() => run.clients.read(++clients, node, "key", CLIENT_TIMEOUT_MS));
  const demand = (check: CheckName, condition: () => boolean, ms: number) => {
    if (!run.cluster.runUntil(condition, ms)) run.cluster.violate(check, `not within ${ms} ms`);
  };
  try {
    script.play({ kit: new Simulation(run.cluster), run, read, write, demand });
  } finally {
    run.programs.network.close();
  }
}
