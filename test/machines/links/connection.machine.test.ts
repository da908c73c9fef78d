import { describe, expect, test } from "bun:test";
import {
  type ConnectionEvent,
  connectionMachine,
  defaultConnectionTimings,
} from "../../../src/machines/links/connection.machine";
import { helloOf } from "../../codec/hello-fixture";
import { unhandledEvents, unknownNames } from "../chart/chart";
import { runMachine } from "../run-machine";

const hello = helloOf(2);
const accepted: ConnectionEvent = { type: "greeting.accepted", hello };
const closed: ConnectionEvent = { type: "stream.closed", reason: "connection reset" };
const refused: ConnectionEvent = {
  type: "greeting.refused",
  refusal: { code: "removed", detail: "who are you" },
  by: "peer",
};
const t = defaultConnectionTimings;

const start = () => runMachine(connectionMachine, { seed: 1, timings: defaultConnectionTimings });

/** Completes the handshake and discards its effects. */
function opened() {
  const connection = start();
  connection.send({ type: "stream.opened" }, accepted);
  expect(connection.state).toEqual({ open: "heard" });
  return connection;
}

describe("the connection statechart", () => {
  test("references only implemented actions and guards", () =>
    expect(unknownNames(connectionMachine)).toEqual([]));

  test("handles every event in every state", () =>
    expect(unhandledEvents(connectionMachine)).toEqual([]));
});

describe("connecting", () => {
  test("opens after both sides accept the handshake", () => {
    const connection = start();
    expect(connection.state).toBe("connecting");
    expect(connection.take()).toEqual([{ type: "dial" }]);
    expect(connection.send({ type: "stream.opened" })).toEqual([{ type: "sendHello" }]);
    expect(connection.state).toBe("handshaking");
    expect(connection.send(accepted)).toEqual([{ type: "reportOpen", hello }]);
    expect(connection.state).toEqual({ open: "heard" });
  });

  test("retries a failed connection after a delay", () => {
    const connection = start();
    connection.take();
    expect(connection.send(closed)).toEqual([{ type: "dropStream" }]);
    expect(connection.state).toBe("backoff");
    expect(connection.context.reason).toBe("connection reset");
    expect(connection.after(connection.context.retryDelayMs - 1)).toEqual([]);
    expect(connection.after(1)).toEqual([{ type: "dial" }]);
    expect(connection.state).toBe("connecting");
  });

  test("aborts a pending connection after the connect timeout", () => {
    const connection = start();
    connection.take();
    expect(connection.after(t.connectTimeoutMs - 1)).toEqual([]);
    expect(connection.after(1)).toEqual([{ type: "dropStream" }]);
    expect(connection.state).toBe("backoff");
    expect(connection.context.reason).toBe("no connection within 4 s");
  });

  test("closes if the peer sends no hello within the handshake timeout", () => {
    const connection = start();
    connection.send({ type: "stream.opened" });
    expect(connection.after(t.handshakeTimeoutMs - 1)).toEqual([]);
    expect(connection.after(1)).toEqual([{ type: "dropStream" }]);
    expect(connection.context.reason).toBe("no handshake within 4 s");
    expect(connection.context.isUnresponsive).toBe(true);
    connection.after(connection.context.retryDelayMs);
    connection.send({ type: "stream.closed", reason: "connection refused" });
    expect(connection.context.isUnresponsive).toBe(false);
  });
});

describe("reconnect backoff", () => {
  /** Returns the delays after `count` consecutive failures. */
  function waits(connection: ReturnType<typeof start>, count: number): number[] {
    return Array.from({ length: count }, () => {
      connection.send(closed);
      const wait = connection.context.retryDelayMs;
      connection.after(wait);
      expect(connection.state).toBe("connecting");
      return wait;
    });
  }

  test("doubles up to the maximum, with up to 50% jitter", () => {
    const drawn = waits(start(), 8);
    drawn.forEach((wait, failures) => {
      const ceiling = Math.min(t.backoffMsMax, t.backoffMsMin * 2 ** failures);
      expect(wait).toBeWithin(ceiling / 2, ceiling + 1);
    });
    expect(new Set(drawn.slice(5)).size).toBe(3);
  });

  test("is the same for the same seed", () => expect(waits(start(), 8)).toEqual(waits(start(), 8)));

  test("resets after a stable connection", () => {
    const connection = start();
    waits(connection, 6);
    connection.send({ type: "stream.opened" }, accepted);
    for (let ms = 0; ms < t.stableAfterMs; ms += t.pingIntervalMs) {
      connection.after(t.pingIntervalMs);
      connection.send({ type: "pong.received" });
    }
    connection.send(closed);
    expect(connection.context).toMatchObject({ failures: 1 });
    expect(connection.context.retryDelayMs).toBeLessThanOrEqual(t.backoffMsMin);
  });

  test("keeps growing after an unstable connection", () => {
    const connection = start();
    waits(connection, 6);
    connection.send({ type: "stream.opened" }, accepted, closed);
    expect(connection.context.failures).toBe(7);
  });

  for (const state of ["backoff", "refused"] as const) {
    test(`leaves ${state} immediately when the peer connects to this node`, () => {
      const connection = start();
      connection.send({ type: "stream.opened" }, state === "backoff" ? closed : refused);
      expect(connection.state).toBe(state);
      expect(connection.send({ type: "peer.met" })).toEqual([{ type: "dial" }]);
      expect(connection.state).toBe("connecting");
    });
  }
});

describe("a refused handshake", () => {
  test("reports which side refused, and is retried after a long delay", () => {
    const connection = start();
    connection.send({ type: "stream.opened" });
    expect(connection.send(refused)).toEqual([
      { ...refused, type: "reportRefusal" },
      { type: "dropStream" },
    ]);
    expect(connection.state).toBe("refused");
    expect(connection.context).toMatchObject({
      reason: "who are you",
      refusal: { code: "removed" },
    });
    expect(connection.after(t.refusedRetryMs / 2 - 1)).toEqual([]);
    expect(connection.after(t.refusedRetryMs / 2 + 1)).toEqual([{ type: "dial" }]);
  });

  test("is cleared once the link opens", () => {
    const connection = start();
    connection.send({ type: "stream.opened" }, refused, { type: "peer.met" });
    connection.send({ type: "stream.opened" }, accepted);
    expect(connection.context).toMatchObject({ reason: null, refusal: null });
  });

  test("is replaced by a later failure reason", () => {
    const connection = start();
    connection.send({ type: "stream.opened" }, refused, { type: "peer.met" }, closed);
    expect(connection.context).toMatchObject({ reason: "connection reset", refusal: null });
  });
});

describe("an open link", () => {
  test("sends a ping after every interval", () => {
    const connection = opened();
    expect(connection.after(t.pingIntervalMs - 1)).toEqual([]);
    expect(connection.after(1)).toEqual([{ type: "sendPing" }]);
    expect(connection.state).toEqual({ open: { asked: "waiting" } });
    expect(connection.send({ type: "pong.received" })).toEqual([]);
    expect(connection.state).toEqual({ open: "heard" });
    expect(connection.after(t.pingIntervalMs)).toEqual([{ type: "sendPing" }]);
  });

  test("is lost when a ping goes unanswered", () => {
    const connection = opened();
    connection.after(t.pingIntervalMs);
    expect(connection.after(t.silenceTimeoutMs - 1)).toEqual([]);
    expect(connection.after(1)).toEqual([
      { type: "reportLost", reason: "silent for 3 s" },
      { type: "dropStream" },
    ]);
    expect(connection.state).toBe("backoff");
  });

  test("stays open while the peer reads data queued before the ping", () => {
    const connection = opened();
    connection.after(t.pingIntervalMs);
    for (let drains = 0; drains < 5; drains++) {
      expect(connection.after(t.silenceTimeoutMs - 1)).toEqual([]);
      expect(connection.send({ type: "stream.drained" })).toEqual([]);
    }
    expect(connection.after(t.silenceTimeoutMs)).not.toEqual([]);
    expect(connection.state).toBe("backoff");
  });

  test("is reported lost when the stream closes", () => {
    const connection = opened();
    expect(connection.send(closed)).toEqual([
      { type: "reportLost", reason: "connection reset" },
      { type: "dropStream" },
    ]);
  });
});

describe("stopping", () => {
  test("an open link sends what is queued first", () => {
    const connection = opened();
    expect(connection.send({ type: "stop.requested" })).toEqual([
      { type: "reportLost", reason: "this node is stopping" },
      { type: "finishStream" },
    ]);
    expect(connection.state).toBe("stopping");
    expect(connection.send(closed)).toEqual([{ type: "dropStream" }, { type: "reportStopped" }]);
    expect(connection.state).toBe("stopped");
    expect(connection.clock.pending).toBe(0);
  });

  test("stops flushing after the flush timeout", () => {
    const connection = opened();
    connection.send({ type: "stop.requested" });
    expect(connection.after(t.flushTimeoutMs - 1)).toEqual([]);
    expect(connection.after(1)).toEqual([{ type: "dropStream" }, { type: "reportStopped" }]);
  });

  const ways = [
    ["connecting", []],
    ["handshaking", [{ type: "stream.opened" }]],
    ["backoff", [closed]],
    ["refused", [{ type: "stream.opened" }, refused]],
  ] as const;
  for (const [state, way] of ways) {
    test(`stops immediately and permanently from ${state}`, () => {
      const connection = start();
      connection.send(...way);
      expect(connection.state).toBe(state);
      const effects = connection.send({ type: "stop.requested" });
      expect(effects).toEqual([{ type: "dropStream" }, { type: "reportStopped" }]);
      expect(connection.clock.pending).toBe(0);
      expect(connection.send({ type: "peer.met" })).toEqual([]);
    });
  }
});
