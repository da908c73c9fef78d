import { describe, expect, test } from "bun:test";
import { MessageNetwork } from "../../../src/simulation/network/message-network";
import type { NetworkFaults } from "../../../src/simulation/network/network";
import { ONE, send, TWO, twoNodes } from "./two-nodes";

const pair = (faults: Partial<NetworkFaults> = {}) =>
  twoNodes((options) => new MessageNetwork(options), faults);

describe("the message network", () => {
  test("delivers messages in order with keepsOrder", () => {
    const { one, run } = pair({ delayMsMean: 20 });
    for (let byte = 0; byte < 5; byte++) send(one.transport, 2, byte);
    expect(run(1000)).toEqual([0, 1, 2, 3, 4].map((byte) => `2 receives ${byte} from 1`));
  });

  test("reorders messages without keepsOrder", () => {
    const { one, run } = pair({ delayMsMean: 20, keepsOrder: false });
    for (let byte = 0; byte < 20; byte++) send(one.transport, 2, byte);
    const heard = run(1000);
    expect(heard).toHaveLength(20);
    expect(heard).not.toEqual([...heard].sort());
  });

  test("drops and duplicates messages", () => {
    const { one, run } = pair({ dropProbability: 1, repeatProbability: 1, repeatDelayMsMax: 50 });
    send(one.transport, 2, 7);
    expect(run(1000)).toEqual(["2 receives 7 from 1"]);
  });

  test("drops messages in flight on a cut, which is detected only by timeout", () => {
    const { network, one, run } = pair({ delayMsMean: 5 });
    send(one.transport, 2, 1);
    network.cut(ONE, TWO);
    expect(send(one.transport, 2, 2)).toBe(true);
    expect(run(5000).sort()).toEqual([
      "1 loses 2: heartbeat timeout",
      "2 loses 1: heartbeat timeout",
    ]);
    expect(send(one.transport, 2, 3)).toBe(false);
    network.heal();
    expect(run(1000).sort()).toEqual([
      "1 connects to 2",
      "1 connects to 2",
      "2 connects to 1",
      "2 connects to 1",
    ]);
  });

  test("resets links on a kill, but not on a power loss", () => {
    const { network, run, start, two } = pair();
    two.process.end();
    network.onProcessGone(TWO, "killed");
    expect(run(2)).toEqual(["1 loses 2: connection reset"]);
    const again = start(2);
    run(500);
    again.process.end();
    network.onProcessGone(TWO, "powerLost");
    expect(run(2)).toEqual([]);
    expect(run(5000)).toEqual(["1 loses 2: heartbeat timeout"]);
  });

  test("never delivers a dead process's messages to its successor", () => {
    const { network, one, run, start, two } = pair({ delayMsMean: 50 });
    send(one.transport, 2, 9);
    two.process.end();
    network.onProcessGone(TWO, "powerLost");
    start(2);
    expect(run(5000).filter((line) => line.includes("receives"))).toEqual([]);
  });

  test("delays messages on a clogged link and reconnects a reset one", () => {
    const { network, one, run } = pair();
    network.clog(ONE, TWO, 100);
    send(one.transport, 2, 1);
    expect(run(90)).toEqual([]);
    expect(run(20)).toEqual(["2 receives 1 from 1"]);
    network.reset(ONE, TWO);
    expect(run(500)).toEqual(["1 loses 2: connection reset", "2 connects to 1", "1 connects to 2"]);
  });

  test("buffers messages for a paused process", () => {
    const { clock, one, run, two } = pair();
    two.process.pause();
    send(one.transport, 2, 1);
    expect(run(100)).toEqual([]);
    clock.resume(two.process);
    expect(run(1)).toEqual(["2 receives 1 from 1"]);
  });
});
