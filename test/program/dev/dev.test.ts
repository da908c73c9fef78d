/** The parts of the local cluster that need no process. */
import { expect, test } from "bun:test";
import type { StreamHandlers } from "../../../src/actors/links/stream";
import { initialConfiguration } from "../../../src/model/types";
import { findLeader } from "../../../src/program/dev/control";
import { Layout } from "../../../src/program/dev/layout";
import { shortLine } from "../../../src/program/dev/output";
import { PartitionedNetwork } from "../../../src/program/dev/partitioned-network";

test("the leader is the one of the newest term that has a leader", () => {
  const node = (id: number, term: number, leaderId: number | null) => ({
    id,
    isRunning: true,
    report: {
      leaderId,
      term,
      isReady: true,
      isolatedIds: [],
      configuration: initialConfiguration([]),
    },
  });
  expect(findLeader([node(1, 1, 1), node(2, 2, 2), node(3, 3, null)])).toBe(2);
  expect(findLeader([node(1, 1, 1), node(3, 2, 2)])).toBeUndefined();
});

test("a partition is silent in both directions, and streams resume in order", () => {
  const events: string[] = [];
  const remotes: StreamHandlers[] = [];
  const record = (event: string) => () => events.push(event);
  const partition = new PartitionedNetwork();
  const network = partition.wrap({
    listen: (address) => ({ address, stop() {} }),
    dial: (remote, handlers) => {
      remotes.push(handlers);
      return { remote, write: record("write"), end: record("end"), terminate: record("reset") };
    },
  });
  const dial = () =>
    network.dial("a:1", {
      onOpen: record("open"),
      onData: record("data"),
      onDrain: record("drain"),
      onClose: record("close"),
    });
  const [kept, dropped] = [dial(), dial()];
  partition.block(() => true);
  expect(kept.write(new Uint8Array(1))).toBe(0);
  for (const remote of remotes) remote.onData(new Uint8Array(1));
  remotes[0].onClose("closed");
  dropped.terminate();
  dial().terminate();
  dial();
  expect([events, remotes.length]).toEqual([[], 2]);
  partition.block(() => false);
  expect([events, remotes.length]).toEqual([["drain", "data", "close", "reset"], 3]);
});

test("log lines are shortened to fit a terminal, except for warnings", () => {
  const line = (level: string) =>
    `2026-12-18T18:01:43.764Z ${level.padEnd(5)} node=1 this node is the leader of term 1 | term=1`;
  const clock = new Date("2026-12-18T18:01:43.764Z").toTimeString().slice(0, 8);
  expect(shortLine(line("info"), 80)).toBe(`${clock} this node is the leader of term 1`);
  expect(shortLine(line("info"), 20)).toBe(`${clock} this node …`);
  expect(shortLine(line("warn"), 20)).toBe(
    `${clock} warn: this node is the leader of term 1 | term=1`,
  );
  expect(shortLine("balsa: port_in_use", 5)).toBe("balsa: port_in_use");
});

test("a port in use is distinguished from an unusable port", () => {
  const probe = (firstPort: number) =>
    new Layout({ firstPort, data: "unused", hasTls: false }).findTakenPort(1);
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  expect(probe(server.port)).toBe(server.port);
  expect(() => probe(66_000)).toThrow("cannot listen on port 66000");
});

test.each([0, -3])("a log line is not truncated to a width of %d", (columns) => {
  const line = "2027-01-01T00:00:00.000Z info  node=1 leader of term 4";
  expect(shortLine(line, columns)).toEndWith(" leader of term 4");
});
