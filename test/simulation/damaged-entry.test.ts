/** A running node survives reading a damaged entry that its snapshot covers. */
import { expect, test } from "bun:test";
import { trusted } from "../../src/simulation/cluster/pending-request";
import { damageLeadersLog, damageWhileRunning, listRecords } from "../checker/log-damage";
import { playScript, type Stage } from "../checker/mutants/script";

test.each([
  { from: null, isReverse: false },
  { from: null, isReverse: true },
  { from: 1, isReverse: false },
])("the log page %j treats the covered entries as compacted", (query) => {
  const play = (stage: Stage) => {
    const { leader, snapshot } = damageLeadersLog(stage);
    const request = { kind: "log", limit: 100, ...query } as const;
    const ends: unknown[] = [];
    leader.ask(
      (end) => ends.push(end),
      ({ handle }, done) => handle.execute(request, trusted(1000), done),
    );
    stage.kit.run(100);
    const firstIndex = snapshot.lastIndex + 1;
    expect(ends).toMatchObject([query.from === null ? { firstIndex } : { code: "compacted" }]);
    expect(leader.running?.log.baseIndex).toBe(snapshot.lastIndex);
  };
  playScript({ ...damageWhileRunning, play }, "1", {});
});

test("a node becomes the leader although its last entry is damaged", () => {
  const play = ({ kit, run }: Stage) => {
    const [node = expect.unreachable()] = kit.others(kit.leader());
    kit.run(2500);
    const { lastIndex } = kit.takeSnapshot(node).wait();
    // The restart empties the cache of recent entries.
    kit.kill(node);
    kit.boot(node);
    kit.run(200);
    const { end, index, name } = listRecords(node).at(-1) ?? expect.unreachable();
    expect(index).toBe(lastIndex);
    run.rot(node, name, { offset: end - 1, bit: 0 });
    kit.transfer(node, { on: kit.leader() }).wait();
    expect(kit.leader().id).toBe(node.id);
  };
  playScript({ seedsMax: 1, play }, "1", {});
});
