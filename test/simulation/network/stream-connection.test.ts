import { describe, expect, test } from "bun:test";
import type { NodeId } from "../../../src/model/types";
import { calmNetwork, type NetworkFaults } from "../../../src/simulation/network/network";
import { Reachability } from "../../../src/simulation/network/reachability";
import type { Wire } from "../../../src/simulation/network/stream-connection";
import { StreamConnection } from "../../../src/simulation/network/stream-connection";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { SimulatedProcess } from "../../../src/simulation/runtime/simulated-process";
import { VirtualClock } from "../../../src/simulation/runtime/virtual-clock";
import { ONE, TWO } from "./two-nodes";

class TestWire extends Reachability implements Wire {
  faults: NetworkFaults = calmNetwork;
  readonly dark = new Set<NodeId>();
  speedOf: Wire["speedOf"] = () => null;
  isPoweredOff(id: NodeId): boolean {
    return this.dark.has(id);
  }
  happenTo(nodeProcess: SimulatedProcess, work: () => void): void {
    nodeProcess.run(work);
  }
}

/** Opens a connection from node 1 and records the events at both ends. */
function connected(faults: Partial<NetworkFaults> = {}) {
  const clock = new VirtualClock(new Seeded("clock"));
  const wire = new TestWire(clock);
  wire.faults = { ...calmNetwork, ...faults };
  const holder = (id: NodeId) => ({ id, process: new SimulatedProcess(() => {}), reading: null });
  const random = new Seeded("connection");
  const connection = new StreamConnection(1, holder(ONE), "node-2:1", random);
  const { dialler } = connection;
  const acceptor = connection.reach(holder(TWO), wire);
  const chunks: Uint8Array[] = [];
  const events: string[] = [];
  for (const end of [dialler, acceptor]) {
    end.isAccepted = true;
    end.handlers = {
      onOpen() {},
      onData: (bytes) => chunks.push(bytes),
      onDrain: () => events.push(`${end.id} drained`),
      onClose: (reason) => events.push(`${end.id} closed: ${reason}`),
    };
  }
  const run = (ms: number) => {
    const untilMs = clock.nowMs + ms;
    while (clock.step(untilMs));
    const bytes = chunks.flatMap((chunk) => [...chunk]);
    return { bytes, sizes: chunks.splice(0).map(({ length }) => length), events: events.splice(0) };
  };
  return { wire, dialler, acceptor, run };
}

const numbers = (length: number, from = 0) =>
  Uint8Array.from({ length }, (_, position) => (from + position) % 256);

describe("a simulated stream", () => {
  test("delivers bytes in order, in chunks of every size up to the limit", () => {
    const { dialler, run } = connected({ chunkBytesMax: 30 });
    expect(dialler.write(numbers(1000))).toBe(1000);
    const { bytes, sizes } = run(1000);
    expect(bytes).toEqual([...numbers(1000)]);
    expect(Math.max(...sizes)).toBe(30);
    expect(new Set(sizes).size).toBeGreaterThan(5);
  });

  test("pipelines data over a slow link, and closes after the last byte", () => {
    const { dialler, run, wire } = connected();
    wire.speedOf = () => ({ latencyMs: 500, bytesPerMs: 10 });
    dialler.write(numbers(1000));
    dialler.write(numbers(1000, 1000));
    dialler.end();
    expect(run(599).bytes).toEqual([]);
    expect(run(100)).toMatchObject({ bytes: [...numbers(1000)], events: [] });
    const { bytes, events } = run(20);
    expect(bytes).toEqual([...numbers(1000, 1000)]);
    expect(events).toContain("2 closed: closed by the peer");
  });

  test("copies written bytes, so that the writer can reuse its buffer", () => {
    const { dialler, run } = connected();
    const buffer = numbers(10);
    dialler.write(buffer);
    buffer.fill(0);
    expect(run(100).bytes).toEqual([...numbers(10)]);
  });

  test("applies backpressure and emits a drain event", () => {
    const { dialler, run } = connected({ sendBufferBytesMax: 100 });
    expect(dialler.write(numbers(150))).toBe(100);
    expect(dialler.write(numbers(1))).toBe(0);
    expect(run(100)).toMatchObject({ bytes: [...numbers(100)], events: ["1 drained"] });
    expect(dialler.write(numbers(50, 100))).toBe(50);
    expect(run(100)).toMatchObject({ bytes: [...numbers(50, 100)], events: [] });
  });

  test("buffers bytes during a cut and delivers them after it heals", () => {
    const { dialler, wire, run } = connected();
    wire.cut(ONE, TWO);
    dialler.write(numbers(10));
    expect(run(5000).bytes).toEqual([]);
    dialler.write(numbers(10, 10));
    wire.heal();
    expect(run(500).bytes).toEqual([...numbers(20)]);
  });

  test("fills up if only the acknowledgments are blocked", () => {
    const { dialler, wire, run } = connected({ sendBufferBytesMax: 100 });
    wire.cut(TWO, ONE);
    dialler.write(numbers(100));
    expect(run(1000).bytes).toHaveLength(100);
    expect(dialler.write(numbers(10))).toBe(0);
    expect(run(1000).events).toEqual([]);
    wire.heal();
    expect(run(1000).events).toEqual(["1 drained"]);
    expect(dialler.write(numbers(10))).toBe(10);
  });

  test("delays data on a clogged or lossy direction", () => {
    const { dialler, wire, run } = connected({ dropProbability: 0.5 });
    // A duration that is not a whole number of clock ticks.
    wire.clog(ONE, TWO, 300.0004);
    dialler.write(numbers(10));
    expect(run(290).bytes).toEqual([]);
    expect(run(10_000).bytes).toEqual([...numbers(10)]);
  });

  test("closes both ends after delivering the written data", () => {
    const { acceptor, dialler, run } = connected({ chunkBytesMax: 7 });
    dialler.write(numbers(100));
    dialler.end();
    expect(dialler.write(numbers(1))).toBe(0);
    const { bytes, events } = run(1000);
    expect(bytes).toEqual([...numbers(100)]);
    expect(events).toEqual(["2 closed: closed by the peer", "1 closed: closed by the peer"]);
    expect(acceptor.connection.isOver).toBe(true);
  });

  test("drops data in flight on a reset and notifies only the other end", () => {
    const { acceptor, dialler, run } = connected({ chunkBytesMax: 10 });
    dialler.write(numbers(1000));
    dialler.terminate();
    const { bytes, events } = run(1000);
    expect(bytes).toEqual([...numbers(bytes.length)]);
    expect(bytes.length).toBeLessThan(1000);
    expect(events).toEqual(["2 closed: connection reset"]);
    expect(acceptor.write(numbers(1))).toBe(0);
  });

  test("stays half-open after a lost reset until that end writes", () => {
    const { acceptor, dialler, wire, run } = connected();
    wire.cut(ONE, TWO);
    dialler.terminate();
    run(1000);
    wire.heal();
    expect(run(60_000).events).toEqual([]);
    acceptor.write(numbers(1));
    expect(run(1000)).toMatchObject({ bytes: [], events: ["2 closed: connection reset"] });
  });

  test("gets no response from a powered-off machine, and a reset once it is back", () => {
    const { acceptor, dialler, wire, run } = connected();
    wire.dark.add(TWO);
    acceptor.leave("silent");
    dialler.write(numbers(10));
    expect(run(60_000).events).toEqual([]);
    wire.dark.clear();
    expect(run(1000)).toMatchObject({ bytes: [], events: ["1 closed: connection reset"] });
  });

  test("closes cleanly if a paused process dies", () => {
    const { acceptor, dialler, run } = connected();
    acceptor.process.pause();
    dialler.write(numbers(10));
    expect(run(1000).bytes).toEqual([]);
    acceptor.process.end();
    acceptor.leave("silent");
    expect(run(1000)).toMatchObject({ bytes: [], events: ["1 closed: connection reset"] });
  });
});
