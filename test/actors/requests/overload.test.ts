/** Queueing and rejection of writes on overloaded nodes. */

import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import type { CommandResult } from "../../../src/model/command";
import { RequestError } from "../../../src/model/errors";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { setCommand } from "../../store/kv/applied-log";
import { inspect } from "../../support/inspect";
import { clusterWithStalledDisks } from "../stalled-disks";

type End = CommandResult | RequestError | "refused" | "lost";

/** Three nodes with two write slots each, a 500 ms admission wait, and disks that never sync. */
function crowded() {
  const limits = { ...defaultLimits, proposalsMax: 2, admissionWaitMsMax: 500 };
  const { cluster, follower, leader } = clusterWithStalledDisks("overload", { limits });
  const ends: string[] = [];
  const record = (end: End) =>
    ends.push(end instanceof RequestError ? end.code : typeof end === "string" ? end : end.kind);
  const write = (node: SimulatedNode, timeoutMs = 5000) =>
    cluster.act(() =>
      node.ask<CommandResult | RequestError>(record, (actor, answer) => {
        inspect(actor).proposals.propose(setCommand("key", "value"), trusted(timeoutMs), answer);
      }),
    );
  const slowDisks = (syncMs: number) => {
    for (const node of cluster.nodes) node.disk.syncDelayMs = () => syncMs;
  };
  return { cluster, leader, follower, ends, write, slowDisks };
}

test("an overloaded node queues writes and rejects those that wait too long", () => {
  const { cluster, ends, leader, write } = crowded();
  for (let count = 0; count < 4; count += 1) write(leader);
  cluster.run(450);
  expect(ends).toEqual([]);
  cluster.run(100);
  expect(ends).toEqual(["overloaded", "overloaded"]);
});

test("queued writes are admitted as soon as there is capacity, without a retry", () => {
  const { cluster, ends, follower, leader, slowDisks, write } = crowded();
  slowDisks(50);
  for (let count = 0; count < 3; count += 1) write(leader);
  for (let count = 0; count < 4; count += 1) write(follower);
  cluster.run(500);
  expect(ends).toEqual(Array(7).fill("set"));
});

test("an overloaded leader queues forwarded writes with its own", () => {
  const { cluster, ends, follower, leader, write } = crowded();
  write(leader);
  write(leader);
  write(follower);
  cluster.run(450);
  expect(ends).toEqual([]);
  cluster.run(150);
  expect(ends).toEqual(["overloaded"]);
});

test("an overloaded node rejects a write before reading its body", () => {
  const { cluster, leader, write } = crowded();
  const results: boolean[] = [];
  const look = () =>
    leader.ask<boolean>(
      (admitsWrites) => results.push(admitsWrites === true),
      ({ handle }, answer) => answer(handle.admitsWrites),
    );
  cluster.act(look);
  write(leader);
  write(leader);
  cluster.act(look);
  expect(results).toEqual([true, false]);
});

test("an overload rejection arrives within the request's timeout", () => {
  const { cluster, ends, leader, write } = crowded();
  for (let count = 0; count < 3; count += 1) write(leader);
  write(leader, 100);
  cluster.run(120);
  expect(ends).toEqual(["overloaded"]);
});

test("an overloaded leader rejects a forwarded write before the follower times out", () => {
  const { cluster, ends, follower, leader, write } = crowded();
  for (let count = 0; count < 2; count += 1) write(leader);
  write(follower, 400);
  cluster.run(450);
  expect(ends).toEqual(["overloaded"]);
});

test("a stopping node rejects writes that wait for admission immediately", () => {
  const { cluster, ends, leader, write } = crowded();
  for (let count = 0; count < 4; count += 1) write(leader);
  cluster.run(50);
  cluster.act(
    () =>
      void leader.ask(
        () => {},
        (actor) => void actor.stop(),
      ),
  );
  expect(ends.toSorted()).toEqual([
    ...Array(2).fill("outcome_unknown"),
    ...Array(2).fill("shutting_down"),
  ]);
});
