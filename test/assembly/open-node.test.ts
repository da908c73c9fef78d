/** What a start that fails in `openNode` leaves behind. */
import { describe, expect, test } from "bun:test";
import type { NodeEnvironment, NodeObserver, NodeSetup } from "../../src/assembly/node-setup";
import { openNode } from "../../src/assembly/open-node";
import { simulatedTiming } from "../../src/simulation/cluster/cluster";
import { trackOpenFiles } from "../store/open-files";
import { founders, StoreRig, tinyLimits } from "../store/store-rig";

const fail = (): never => {
  throw new Error("cannot build");
};

const FAILURES = {
  "a wrong --cluster": [{ founders: founders.voters.slice(1) }, {}, "was founded with"],
  "an error in wrapStore": [{}, { wrapStore: fail }, "cannot build"],
  "an error in createObserver": [{}, { createObserver: fail }, "cannot build"],
} as const;

describe.each(Object.keys(FAILURES))("a start that fails with %s", (name) => {
  /** Starts on a directory whose log ends with a torn write. */
  function start() {
    const [flags, hooks, message] = FAILURES[name];
    const rig = new StoreRig();
    const opened = rig.open();
    rig.append(opened, 2);
    rig.close(opened);
    const segment = rig.disk.list().find((file) => file.startsWith("log"));
    rig.disk.flipBit(segment, rig.disk.file(segment).size - 1);
    const files = trackOpenFiles(rig.disk);
    const lines: string[] = [];
    const setup = {
      ...{ nodeId: 1, founders: null, joinInfo: null, naming: null, peer: null },
      ...{ storeLimits: tinyLimits, timing: simulatedTiming, ...flags },
    } as unknown as NodeSetup;
    const environment = {
      files: rig.disk.mount(rig.clock),
      logger: (_: string, line: string) => lines.push(line),
      ...hooks,
    } as unknown as NodeEnvironment<NodeObserver>;
    expect(() => openNode(setup, environment)).toThrow(message);
    return { files, lines, rig };
  }

  test("closes its files and releases the lock", () => {
    const { files, rig } = start();
    expect([files.names(), files.misuses]).toEqual([[], []]);
    expect(rig.open().store.lastIndex).toBe(2);
  });

  test("logs what it has repaired", () => {
    expect(start().lines).toEqual([expect.stringContaining("trimmed"), "starting"]);
  });
});
