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
const TIMEOUT_MS = 1000;

/** The peer requests of one process, with their ids and results. */
function createRequests(life: number) {
  const virtual = new VirtualClock(new Seeded("requests"));
  const clock = virtual.clockOf(new SimulatedProcess(() => {}), () => 0);
  const ids: number[] = [];
  const ends: (PeerResponse | null)[] = [];
  const link = { peer: LEADER, hasInbound: true };
  const transport: Pick<Transport, "links" | "send"> = {
    links: () => [link],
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
    requests.send(
      LEADER,
      { type: "readIndex" },
      { timeoutMs: TIMEOUT_MS, end: (end) => ends.push(end) },
    );
  return {
    requests,
    sendRequest,
    link,
    ids,
    ends,
    pass(ms: number) {
      const untilMs = virtual.nowMs + ms;
      while (virtual.step(untilMs));
    },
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

  test("a request fails at its timeout", () => {
    const { sendRequest, ends, pass } = createRequests(1);
    sendRequest();
    pass(TIMEOUT_MS - 1);
    expect(ends).toEqual([]);
    pass(TIMEOUT_MS);
    expect(ends).toEqual([null]);
  });

  test("a closed outbound link fails the earlier requests that get no late response", () => {
    const { sendRequest, ends, ids, pass, requests } = createRequests(1);
    sendRequest();
    sendRequest();
    requests.onPeerLost(LEADER);
    sendRequest();
    requests.onResponse(LEADER, ids[0], answer);
    expect(ends).toEqual([answer]);
    pass(defaultLimits.lateAnswerMs);
    expect(ends).toEqual([answer, null]);
    requests.onResponse(LEADER, ids[2], answer);
    expect(ends).toEqual([answer, null, answer]);
  });

  test("a peer's exit fails requests at once, whichever link closes first", () => {
    const outboundFirst = createRequests(1);
    outboundFirst.sendRequest();
    outboundFirst.requests.onPeerLost(LEADER);
    outboundFirst.requests.onInboundClosed(LEADER);
    expect(outboundFirst.ends).toEqual([null]);

    const inboundFirst = createRequests(1);
    inboundFirst.link.hasInbound = false;
    inboundFirst.requests.onInboundClosed(LEADER);
    inboundFirst.sendRequest();
    inboundFirst.requests.onPeerLost(LEADER);
    expect(inboundFirst.ends).toEqual([null]);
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
