import { expect, mock, test } from "bun:test";
import { ForkCheck } from "../../../src/actors/raft/fork-check";
import { simulate } from "../../../src/simulation";

test("a deposed leader is ignored, but stops no node whose term is behind its snapshot", () => {
  const sim = simulate({ seed: 1, nodes: 3 });
  const deposed = sim.leader();
  const term = deposed.running.actor.raft.context.currentTerm;
  sim.run(500);
  sim.transfer(null).wait();
  sim.run(500);
  const { context } = sim.others(deposed, sim.leader())[0].running.actor.raft;
  const onFailure = mock();
  const check = new ForkCheck({
    dataDirectory: "data",
    logger() {},
    onFailure,
    // Releases up to 0.9.0 could restart like this.
    raft: { context: { ...context, currentTerm: term, verifiedIndex: 0 } },
    markers: { markForked() {} },
  });
  const sender = { ...deposed.running.identity, from: deposed.id };
  const heartbeat = {
    type: "AppendEntries",
    prevLogIndex: context.commitIndex,
    prevLogTerm: term,
    entries: [],
    confirmedAgeMs: 1,
    timeMs: 0,
  };

  expect(check.screenMessage(sender, { ...heartbeat, term })).toBe("ignored");
  expect(onFailure).not.toHaveBeenCalled();
  expect(check.screenMessage(sender, { ...heartbeat, term: context.currentTerm })).toBe("stopped");
  expect(onFailure).toHaveBeenCalledTimes(1);
});
