/** Injects a fault into a simulated cluster, and compares the story with what happened. */
import { expect } from "bun:test";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import type { FaultKind } from "../../../src/ui/report/story/faults";
import { type Story, writeStory } from "../../../src/ui/report/story/story";
import { RecordedCluster, WRITE_INTERVAL_MS } from "./recorded-cluster";

interface SeededFault {
  /** What the story says if the node has returned, so that all records are available. */
  readonly kind: FaultKind;
  /** What else it may say if records are missing. Each is true, but less specific. */
  readonly vaguer: readonly FaultKind[];
  inject(cluster: RecordedCluster, node: SimulatedNode): void;
  repair(cluster: RecordedCluster, node: SimulatedNode): void;
}

export const FAULTS = {
  kill: {
    kind: "killed",
    vaguer: ["exited"],
    inject: ({ sim }, node) => sim.kill(node),
    repair: ({ sim }, node) => sim.boot(node),
  },
  "power failure": {
    kind: "killed",
    vaguer: ["exited", "silent"],
    inject: ({ sim }, node) => sim.losePower(node),
    repair: ({ sim }, node) => sim.boot(node),
  },
  shutdown: {
    kind: "shutdown",
    vaguer: ["exited"],
    inject: (cluster, node) => cluster.shutDown(node),
    repair: ({ sim }, node) => sim.boot(node),
  },
  freeze: {
    kind: "frozen",
    vaguer: ["silent"],
    inject: ({ sim }, node) => sim.pause(node),
    repair: ({ sim }, node) => sim.resume(node),
  },
  partition: {
    kind: "cut_off",
    vaguer: ["silent"],
    inject: ({ sim }, node) => sim.isolate(node),
    repair: ({ sim }) => sim.heal(),
  },
} satisfies Record<string, SeededFault>;

/** The writer sees each end of an outage up to one interval late, and a commit takes time. */
const WRITER_ERROR_MS = 2 * WRITE_INTERVAL_MS + 20;

/** Checks that the longest outage that the writer saw lies within the bounds of the story. */
export function expectOutageInBounds(story: Story, { longestGapMs }: RecordedCluster): void {
  const outages = story.incidents.flatMap(({ outages }) => outages);
  const text = `the writer waited for ${longestGapMs} ms: ${story.sentences.join("\n")}`;
  const [minMs, maxMs] = (["min_ms", "max_ms"] as const).map((bound) =>
    Math.max(0, ...outages.map((outage) => outage[bound])),
  );
  expect(minMs, text).toBeLessThanOrEqual(longestGapMs + WRITER_ERROR_MS);
  expect(maxMs, text).toBeGreaterThanOrEqual(longestGapMs - WRITER_ERROR_MS);
}

/** The seed determines the size of the cluster, its clocks, the victims and the duration. */
export function playIncident(name: keyof typeof FAULTS, seed: number): void {
  const fault: SeededFault = FAULTS[name];
  const random = new Seeded(`${name} ${seed}`);
  const size = random.pick([3, 3, 5]);
  const cluster = new RecordedCluster({ seed, nodes: size }, () =>
    random.pick([0, 7_000, -90_000]),
  );
  const { sim } = cluster;
  const leader = sim.leader();
  const followers = sim.others(leader);
  const majority = name === "partition" ? [leader] : followers.slice(0, (size + 1) / 2);
  const victims = [[leader], [followers[0]], majority][seed % 3];
  cluster.write(random.pick([40, 200, 360, 520]));
  for (const victim of victims) fault.inject(cluster, victim);
  cluster.write(random.pick([1_800, 2_600, 5_000]));

  const check = (story: Story, kinds: readonly FaultKind[]): void => {
    const text = story.sentences.join("\n");
    for (const { kind, nodes } of story.incidents) {
      if (kind === "unexplained" && kinds.includes(kind)) continue;
      expect(kinds, text).toContain(kind);
      expect(
        victims.map(({ id }) => id),
        text,
      ).toContain(nodes[0]);
    }
    expectOutageInBounds(story, cluster);
  };
  const uncertain: readonly FaultKind[] = [fault.kind, ...fault.vaguer, "unexplained"];
  check(writeStory(cluster.collect()), uncertain);
  check(writeStory(cluster.collect({ readsDirectories: false, unreachable: victims })), uncertain);

  for (const victim of victims) fault.repair(cluster, victim);
  cluster.write(3_200);
  const story = writeStory(cluster.collect());
  // A power failure can lose the journal, which is not synced.
  check(story, name === "power failure" ? [fault.kind, "exited"] : [fault.kind]);
  expect(story.incidents, story.sentences.join("\n")).toHaveLength(victims.length);
}
