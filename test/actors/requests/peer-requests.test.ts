import { describe, expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import type { Transport } from "../../../src/actors/links/transport";
import { PeerRequests } from "../../../src/actors/requests/peer-requests";
import { Deadlines } from "../../../src/actors/runtime/deadlines";
import { decodePeerMessage } from "../../../src/codec/messages";
import type { PeerResponse } from "../../../src/model/messages";
import { logIndex, nodeId, startId } from "../../../src/model/types";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { SimulatedProcess } from "../../../src/simulation/runtime/simulated-process";
import { VirtualClock } from "../../../src/simulation/runtime/virtual-clock";

const LEADER = nodeId(2);

/** The peer requests of one process, with their ids and results. */
function createRequests(life: number) {
  const virtual = new VirtualClock(new Seeded("requests"));
  const clock = virtual.clockOf(new SimulatedProcess(() => {}), () => 0);
  const ids: number[] = [];
  const ends: (PeerResponse | null)[] = [];
  const transport: Pick<Transport, "send"> = {
    send: (_, message) => {
      const decoded = decodePeerMessage(message);
      if (decoded.kind === "request") ids.push(decoded.id);
      return true;
    },
  };
  const deadlines = new Deadlines(clock);
  const requests = new PeerRequests(startId(life * 1000), {
    transport,
    clock,
    deadlines,
    limits: defaultLimits,
  });
  const sendRequest = () =>
    requests.send(LEADER, { type: "readIndex" }, { timeoutMs: 100, end: (end) => ends.push(end) });
  return {
    requests,
    sendRequest,
    ids,
    ends,
    pass: (ms: number) => virtual.step(virtual.nowMs + ms),
  };
}

const answer = { type: "readIndex", index: logIndex(7) } as const;

describe("requests to peers", () => {
  test("a response completes its request", () => {
    const { sendRequest, ends, ids, requests } = createRequests(1);
    sendRequest();
    requests.onResponse(LEADER, ids[0] ?? 0, answer);
    expect(ends).toEqual([answer]);
  });

  test("a response meant for an earlier process is ignored", () => {
    const before = createRequests(1);
    before.sendRequest();
    const after = createRequests(2);
    after.sendRequest();
    after.requests.onResponse(LEADER, before.ids[0] ?? 0, answer);
    expect(after.ends).toEqual([]);
  });

  test("a response from a different peer is ignored", () => {
    const { sendRequest, ends, ids, requests } = createRequests(1);
    sendRequest();
    requests.onResponse(nodeId(3), ids[0] ?? 0, answer);
    expect(ends).toEqual([]);
  });

  test("a closed link or a timeout fails the request", () => {
    const { sendRequest, ends, pass, requests } = createRequests(1);
    sendRequest();
    requests.onPeerLost(LEADER);
    sendRequest();
    pass(200);
    expect(ends).toEqual([null, null]);
  });

  test("stopping fails all pending requests and sends no more", () => {
    const { sendRequest, ends, ids, requests } = createRequests(1);
    sendRequest();
    sendRequest();
    requests.stop();
    expect(ends).toEqual([null, null]);
    expect(sendRequest()).toBe(false);
    expect([ids.length, ends.length]).toEqual([2, 2]);
  });
});
