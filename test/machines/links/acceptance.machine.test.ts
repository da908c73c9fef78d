import { describe, expect, test } from "bun:test";
import {
  type AcceptanceEffect,
  acceptanceMachine,
  defaultAcceptanceTimings,
} from "../../../src/machines/links/acceptance.machine";
import { unhandledEvents, unknownNames } from "../chart/chart";
import { runMachine } from "../run-machine";

const t = defaultAcceptanceTimings;
const refusal = { code: "foreign_cluster", detail: "foreign" } as const;

const ended = (reason: string, faulty: boolean): AcceptanceEffect[] => [
  { type: "dropStream" },
  { type: "reportClosed", reason, faulty },
];

const start = () => runMachine(acceptanceMachine, defaultAcceptanceTimings);

function opened() {
  const acceptance = start();
  expect(acceptance.send({ type: "greeting.accepted" })).toEqual([{ type: "sendHelloAccepted" }]);
  expect(acceptance.state).toEqual({ open: "heard" });
  return acceptance;
}

describe("the acceptance statechart", () => {
  test("references only implemented actions and guards", () =>
    expect(unknownNames(acceptanceMachine)).toEqual([]));

  test("handles every event in every state", () =>
    expect(unhandledEvents(acceptanceMachine)).toEqual([]));
});

describe("an inbound connection before the handshake", () => {
  test("closes at the handshake timeout even if data arrives", () => {
    const acceptance = start();
    expect(acceptance.after(t.handshakeTimeoutMs - 1)).toEqual([]);
    expect(acceptance.send({ type: "bytes.received" })).toEqual([]);
    expect(acceptance.after(1)).toEqual(ended("no handshake within 5 s", true));
  });

  test("receives the refusal before the stream closes", () => {
    const acceptance = start();
    expect(acceptance.send({ type: "greeting.refused", refusal })).toEqual([
      { type: "sendRefusal", refusal },
      { type: "finishStream" },
    ]);
    expect(acceptance.state).toBe("closing");
    expect(acceptance.send({ type: "bytes.received" })).toEqual([]);
    const closed = acceptance.send({ type: "stream.closed", reason: "closed by the peer" });
    expect(closed).toEqual(ended("refused: foreign", true));
  });

  test("closes after the flush timeout if the peer does not read the refusal", () => {
    const acceptance = start();
    acceptance.send({ type: "greeting.refused", refusal });
    expect(acceptance.after(t.flushTimeoutMs - 1)).toEqual([]);
    expect(acceptance.after(1)).toEqual(ended("refused: foreign", true));
  });

  test("closes on malformed data", () => {
    const acceptance = start();
    const faulted = acceptance.send({ type: "stream.faulted", reason: "no magic" });
    expect(faulted).toEqual(ended("no magic", true));
  });

  test("is not reported as faulty if the peer closes it", () => {
    const acceptance = start();
    const closed = acceptance.send({ type: "stream.closed", reason: "closed by the peer" });
    expect(closed).toEqual(ended("closed by the peer", false));
    expect(acceptance.clock.pending).toBe(0);
  });

  test("closes immediately on shutdown", () => {
    expect(start().send({ type: "stop.requested" })).toEqual(ended("this node is stopping", false));
  });
});

describe("an inbound connection after the handshake", () => {
  test("replies to pings", () => {
    expect(opened().send({ type: "ping.received" })).toEqual([{ type: "sendPong" }]);
  });

  test("stays open while data arrives", () => {
    const acceptance = opened();
    for (let chunks = 0; chunks < 10; chunks++) {
      expect(acceptance.after(2 * t.silenceTimeoutMs - 1)).toEqual([{ type: "listen" }]);
      expect(acceptance.send({ type: "bytes.received" })).toEqual([]);
      expect(acceptance.state).toEqual({ open: "heard" });
    }
  });

  test("closes after one to two silence timeouts", () => {
    const acceptance = opened();
    acceptance.after(t.silenceTimeoutMs - 1);
    acceptance.send({ type: "bytes.received" });
    expect(acceptance.after(t.silenceTimeoutMs)).toEqual([{ type: "listen" }]);
    expect(acceptance.after(1)).toEqual(ended("silent for 3 s", true));
  });

  test("closes when the peer opens a newer connection", () => {
    expect(opened().send({ type: "link.replaced" })).toEqual(
      ended("replaced by a newer connection of the same node", false),
    );
  });

  test("closes on malformed data", () => {
    const faulted = opened().send({ type: "stream.faulted", reason: "wrong checksum" });
    expect(faulted).toEqual(ended("wrong checksum", true));
  });

  test("flushes queued data on shutdown", () => {
    const acceptance = opened();
    expect(acceptance.send({ type: "stop.requested" })).toEqual([{ type: "finishStream" }]);
    const closed = acceptance.send({ type: "stream.closed", reason: "closed by the peer" });
    expect(closed).toEqual(ended("this node is stopping", false));
    expect(acceptance.clock.pending).toBe(0);
  });
});
