/** The production links on simulated streams. */
import { describe, expect, test } from "bun:test";
import type { Refusal } from "../../../src/model/messages";
import type { NetworkFaults } from "../../../src/simulation/network/network";
import { StreamNetwork } from "../../../src/simulation/network/stream-network";
import { helloOf, ONE, send, TWO, twoNodes } from "./two-nodes";

const pair = (faults: Partial<NetworkFaults> = {}) =>
  twoNodes((options) => new StreamNetwork(options), faults);

const received = (bytes: readonly number[]) => bytes.map((byte) => `2 receives ${byte} from 1`);
const COUNT = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9];

describe("the stream network", () => {
  for (const [name, faults] of [
    ["small chunks", { chunkBytesMax: 5 }],
    ["narrow streams", { sendBufferBytesMax: 50 }],
    [
      "narrow streams in small chunks, with losses",
      {
        chunkBytesMax: 30,
        sendBufferBytesMax: 60,
        dropProbability: 0.02,
      },
    ],
  ] as const) {
    test(`delivers whole messages in order through ${name}`, () => {
      const { network, one, run } = pair();
      network.faults = { ...network.faults, ...faults };
      for (const byte of COUNT) expect(send(one.transport, 2, byte, 200)).toBe(true);
      expect(run(4000)).toEqual(received(COUNT));
    });
  }

  test("only delays messages during a short cut", () => {
    const { network, one, run } = pair();
    network.cut(ONE, TWO);
    send(one.transport, 2, 1);
    expect(run(1000)).toEqual([]);
    network.heal();
    expect(run(300)).toEqual(received([1]));
  });

  test("times out links during a long cut and reconnects afterwards", () => {
    const { network, one, run } = pair();
    network.cut(ONE, TWO);
    send(one.transport, 2, 1);
    // Each side loses either its pings or their replies.
    expect(run(6000).sort()).toEqual(["1 loses 2: silent for 3 s", "2 loses 1: silent for 3 s"]);
    expect(network.linkOf(ONE, TWO)).toBeNull();
    expect(send(one.transport, 2, 2)).toBe(false);
    network.heal();
    const back = ["1 connects to 2", "1 connects to 2", "2 connects to 1", "2 connects to 1"];
    expect(run(4000).sort()).toEqual(back);
    expect([network.linkOf(ONE, TWO), network.linkOf(TWO, ONE)]).not.toContain(null);
    expect(network.connectionsOf(ONE)).toEqual({ reached: [TWO], accepted: 1 });
  });

  test("closes a killed process's connections and refuses new ones", () => {
    const { network, run, start, two } = pair();
    two.process.end();
    network.onProcessGone(TWO, "killed");
    expect(run(10)).toEqual([expect.stringMatching(/^1 loses 2: c(losed|onnection)/)]);
    run(1000);
    expect(network.linkOf(ONE, TWO)).toBeNull();
    start(2);
    expect(run(1500).sort()).toEqual([
      "1 connects to 2",
      "1 connects to 2",
      "2 connects to 1",
      "2 connects to 1",
    ]);
  });

  test("detects a power loss by timeout, even if the machine restarts first", () => {
    const { network, one, run, start, two } = pair();
    two.process.end();
    network.onProcessGone(TWO, "powerLost");
    expect(run(1000)).toEqual([]);
    // Node 1 still has a half-open connection, and its next write triggers a reset.
    start(2);
    expect(send(one.transport, 2, 9)).toBe(true);
    expect(network.linkOf(ONE, TWO)).toBeNull();
    const seen = run(4000);
    expect(seen).toContain("1 loses 2: connection reset");
    expect(seen.filter((line) => line.includes("receives"))).toEqual([]);
    expect(network.linkOf(ONE, TWO)).not.toBeNull();
  });

  test("detects a half-open link after a one-sided reset", () => {
    for (let attempt = 0; attempt < 6; attempt++) {
      const { network, one, run } = pair();
      // Consume random numbers to vary which ends are reset.
      for (let draws = 0; draws < attempt; draws++) network.reset(ONE, TWO);
      network.reset(ONE, TWO);
      run(10_000);
      expect(network.linkOf(ONE, TWO)).not.toBeNull();
      send(one.transport, 2, attempt);
      expect(run(100)).toEqual(received([attempt]));
    }
  });

  test.each([0, 100])("resets a link %d ms after an inquiry to the same address", (ms) => {
    const { network, one, run } = pair();
    const link = network.linkOf(ONE, TWO);
    const peer = { name: "node-2", address: network.addressOf(TWO) };
    const self = { name: "node-1", address: network.addressOf(ONE) };
    one.transport.inquire(peer, { kind: "state", ...self }, () => {});
    run(ms);
    expect(network.linkOf(ONE, TWO)).toBe(link);
    network.reset(ONE, TWO);
    expect(run(5000).filter((line) => line.includes("loses"))).toEqual([
      "1 loses 2: connection reset",
    ]);
    expect(network.linkOf(ONE, TWO)).not.toBeNull();
  });

  test("buffers bytes and connections for a paused process", () => {
    const { clock, network, one, run, two } = pair();
    two.process.pause();
    send(one.transport, 2, 1);
    expect(run(100)).toEqual([]);
    network.reset(ONE, TWO);
    run(1000);
    clock.resume(two.process);
    expect(run(1000)).toContain("2 connects to 1");
    expect(network.linkOf(ONE, TWO)).not.toBeNull();
  });

  test("resets a waiting connection when the listener closes", () => {
    const { clock, network, run, two } = pair();
    two.process.pause();
    network.knock(TWO, helloOf(9), () => {});
    run(100);
    expect(network.connectionsOf(TWO).accepted).toBe(2);
    void two.transport.stop();
    clock.resume(two.process);
    run(2000);
    expect(network.connectionsOf(TWO).accepted).toBe(0);
  });

  test("rejects a foreign caller with a reason and ignores its messages", () => {
    const { network, run, start, two } = pair();
    two.process.end();
    network.onProcessGone(TWO, "killed");
    const refusal: Refusal = { code: "removed", detail: "unknown" };
    start(2, ({ nodeId }) => (nodeId === 9 ? refusal : null));
    run(2000);
    const answers: unknown[] = [];
    network.knock(TWO, helloOf(9), (answer) => answers.push(answer));
    network.knock(TWO, helloOf(1, 99), (answer) => answers.push(answer));
    const seen = run(100);
    expect(answers).toEqual([refusal, null]);
    // Only messages from accepted callers were delivered.
    expect(seen.filter((line) => line.includes("receives"))).toHaveLength(1);
  });
});
