/** When the leader lets a voter stop, and how a stopping node waits for that. */
import { describe, expect, test } from "bun:test";
import { Departures } from "../../../src/actors/enrollment/departures";
import { noLeader } from "../../../src/model/errors";
import { FakeClock } from "../../support/fake-clock";
import { recordingLogger } from "../../support/recording-logger";

/**
 * Node 1 in a cluster with one letter for each node: a voter (V), a learner that will be promoted
 * (L) or one that stays (S). Lowercase nodes are absent.
 */
function cluster(letters: string, overrides = {}) {
  const clock = new FakeClock();
  const { logger, take } = recordingLogger();
  const members = [...letters].map((letter, at) => ({ id: at + 1, stays: /s/i.test(letter) }));
  const voters = members.filter(({ id }) => /v/i.test(letters[id - 1]));
  const configuration = { voters, learners: members.filter((one) => !voters.includes(one)) };
  const submitted = [];
  const sent = [];
  const steps = [];
  const context = { commitIndex: 1, configurations: [{ index: 1, configuration }] };
  const options = {
    changes: { inFlight: 0, submit: (request) => submitted.push(request) },
    raft: { configuration, context, isServing: true, route: "here", step: steps.push.bind(steps) },
    requests: { send: (to, request, rest) => sent.push({ to, ...request, ...rest }) > 0 },
    view: { isConnected: (id) => /[A-Z]/.test(letters[id - 1]) },
  };
  const departures = new Departures({
    id: 1,
    isNamed: true,
    clock,
    logger,
    ...options,
    ...overrides,
  });
  const decide = (id: number) => {
    const mayStop = departures.consent(id);
    const demoted = submitted.splice(0).map(({ change }) => `, ${change.kind} ${change.id}`);
    return `${mayStop ? "stop" : "wait"}${demoted.join("")}`;
  };
  const doneAtMs: number[] = [];
  const announce = () => departures.announce(() => doneAtMs.push(clock.nowMs()));
  return {
    ...options,
    announce,
    clock,
    decide,
    departures,
    doneAtMs,
    sent,
    steps,
    submitted,
    take,
  };
}

describe("the leader", () => {
  test.each([
    ["VVV", "stop"],
    ["VVVL", "stop"],
    ["VVv", "stop"],
    ["VVvl", "stop"],
    ["VVvS", "stop"],
    ["VVvL", "wait"],
    ["VLvvL", "stop"],
    ["VVVV", "stop"],
    ["VVVv", "wait, demote 4"],
    ["VVVvv", "wait, demote 5"],
    ["VVVVv", "stop"],
    ["VVvv", "stop"],
    ["VVvvL", "wait"],
  ])("of %s answers node 2: %s", (letters, decision) => {
    expect(cluster(letters).decide(2)).toBe(decision);
  });

  test("counts a released voter as absent until it connects again", () => {
    const { decide, departures } = cluster("VVVV");
    expect([decide(2), decide(3)]).toEqual(["stop", "wait, demote 2"]);
    departures.onPeerHello({ nodeId: 2 });
    expect([decide(3), decide(4)]).toEqual(["stop", "wait, demote 3"]);
  });

  test("does not demote a voter for nodes that would not remain a majority", () => {
    const { decide } = cluster("VVVv");
    expect([decide(2), decide(3)]).toEqual(["wait, demote 4", "stop"]);
  });

  test("submits one demotion at a time, and logs it once it is committed", () => {
    const { changes, decide, departures, submitted, take } = cluster("VVVv");
    departures.consent(2);
    const { settle } = submitted.pop();
    changes.inFlight = 1;
    expect(decide(2)).toBe("wait");
    settle(noLeader("lost"));
    settle({ index: 2 });
    expect(take()).toEqual(["warn: node 4 is absent and no longer votes, so node 2 can stop"]);
  });

  test("consents only while it serves, stays, and has no uncommitted configuration", () => {
    const worlds = [cluster("VVVV"), cluster("VVVV"), cluster("VVVV")];
    worlds[0].raft.isServing = false;
    worlds[1].announce();
    worlds[2].raft.context.commitIndex = 0;
    expect(worlds.map(({ decide }) => decide(2))).toEqual(["wait", "wait", "wait"]);
  });
});

describe("a stopping node", () => {
  function following(letters = "VVVV") {
    const world = cluster(letters);
    Object.assign(world.raft, { isServing: false, route: 3 });
    world.announce();
    return { ...world, notified: world.sent.splice(0).map(({ to }) => to) };
  }

  test("sends every member a notice that cannot demote a voter", () => {
    const { departures, sent, submitted } = cluster("VVVv", { isNamed: false });
    departures.sendNotice();
    const notices = [2, 3, 4].map((to) => ({ to, type: "stopNotice" }));
    expect(sent).toMatchObject(notices);
    expect(submitted).toEqual([]);
  });

  test("does not wait if no change of members could help", () => {
    const worlds = [cluster("VVV"), cluster("VVVV", { isNamed: false })];
    for (const { announce, clock, doneAtMs, sent } of worlds) {
      announce();
      expect([doneAtMs, sent, clock.pending]).toEqual([[0], [], 0]);
    }
  });

  test.each(["VVVS", "VLV"])(
    "notifies all of %s, and asks until the leader consents",
    (letters) => {
      const { clock, doneAtMs, notified, sent, steps } = following(letters);
      expect(notified.sort()).toEqual([2, 3, 4].slice(0, letters.length - 1));
      for (const mayStop of [false, true]) {
        clock.advance(50);
        sent.at(-1).end({ type: "departure", mayStop });
      }
      expect(sent.map(({ timeoutMs, to }) => [to, timeoutMs])).toEqual([
        [3, 1950],
        [3, 1900],
      ]);
      expect([doneAtMs, steps, clock.pending]).toEqual([[100], [], 0]);
    },
  );

  test("waits for 2 s if it has no leader or cannot reach it, and not if no voter remains", () => {
    const worlds = [following(), following(), following("Vvvv")];
    worlds[0].raft.route = null;
    worlds[1].requests.send = () => false;
    for (const { clock } of worlds) clock.advance(5000);
    expect(worlds.map(({ doneAtMs }) => doneAtMs)).toEqual([[2000], [2000], [50]]);
  });

  test("transfers its leadership to a voter that stays", () => {
    const { announce, clock, departures, steps } = cluster("VVvV");
    announce();
    departures.consent(2);
    clock.advance(50);
    expect(steps).toEqual([
      { type: "peer.stopping", peer: 2 },
      { type: "transfer.requested", to: null },
    ]);
  });
});
