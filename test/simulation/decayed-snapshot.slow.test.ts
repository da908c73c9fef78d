/** A leader replaces a snapshot that has decayed on its disk, and the follower catches up. */
import { expect, test } from "bun:test";
import { NO_SPACE_DELAY_MS_MIN } from "../../src/machines/snapshots/snapshotter-setup";
import { simulate } from "../../src/simulation";
import { snapshotName } from "../../src/store/snapshots/snapshot-file";
import { PROGRESS } from "../checker/check-names";
import { leaveBehind } from "../checker/mutants/lagging";
import { onRequest, playScript, type Stage } from "../checker/mutants/script";

function decay({ kit, run }: Stage, fromEnd: number) {
  const { leader } = leaveBehind(kit);
  const [newest, older] = leader.running?.snapshots.published ?? [];
  if (!newest || !older) throw new Error("two snapshots");
  const name = snapshotName(newest);
  run.rot(leader, name, { offset: newest.byteLength - fromEnd, bit: 0 });
  return { kit, leader, name, newest, older };
}

function play(
  story: (scene: ReturnType<typeof decay> & { catchUp(): void }) => void,
  fromEnd = 90,
) {
  const setup = { snapshots: { ...onRequest, chunkBytes: 60, chunksMax: 2 } };
  const play = (stage: Stage) => {
    const catchUp = () => {
      stage.kit.heal();
      stage.demand(PROGRESS, () => stage.kit.isAgreed, NO_SPACE_DELAY_MS_MIN + 2000);
    };
    story({ ...decay(stage, fromEnd), catchUp });
  };
  playScript({ seedsMax: 1, setup, play }, "1", {});
}

test.each([90, 1])(
  "an idle leader rewrites a file with damage %i bytes before its end",
  (fromEnd) =>
    play(({ catchUp, leader, newest, older }) => {
      catchUp();
      expect(leader.running?.snapshots.published).toEqual([newest, older]);
    }, fromEnd),
);

test.each(["flipped", "truncated", "missing"])("a %s file does not become the fallback", (how) =>
  play(({ catchUp, kit, leader, name, older }) => {
    if (how === "truncated") leader.disk.cut(name, 70);
    if (how === "missing") leader.disk.lose(name);
    kit.set("key", "later", { on: leader }).wait();
    catchUp();
    expect(leader.running?.snapshots.published[1]).toEqual(older);
    expect(leader.disk.has(name)).toBe(false);
  }),
);

test.each(["write", "sync", "rename"])("the power may fail at the new file's %s", (at) =>
  play(({ catchUp, kit, leader }) => {
    leader.diskFault = ({ kind, name }) =>
      kind === at && name.startsWith("snapshot-") ? { kind: "crash" } : null;
    kit.heal();
    kit.until(() => !leader.isUp);
    leader.diskFault = () => null;
    kit.boot(leader);
    catchUp();
    expect(leader.running?.recovered.lostUpTo).toBeNull();
  }),
);

test("after a full disk, the leader retries without waiting for the snapshot interval", () =>
  play(({ catchUp, kit, leader, name }) => {
    const damaged = leader.disk.file(name);
    leader.diskFault = ({ kind, name }) =>
      kind === "write" && name.startsWith("snapshot-") ? { kind: "noSpace", bytesTaken: 0 } : null;
    kit.heal();
    kit.run(1000);
    expect(leader.disk.file(name)).toBe(damaged);
    leader.diskFault = () => null;
    kit.run(NO_SPACE_DELAY_MS_MIN);
    expect(leader.disk.has(name) && leader.disk.file(name) === damaged).toBe(false);
    catchUp();
  }));

test.each([10, 900_000])(
  "a request rewrites an idle node's snapshot only if it is damaged (values of %i bytes)",
  (bytes) => {
    const sim = simulate({ seed: 1, nodes: 1, storeLimits: { compressesSnapshots: false } });
    const node = sim.leader();
    for (const key of "abc") sim.set(key, key.repeat(bytes)).wait();
    sim.run(500);
    const info = sim.takeSnapshot(node).wait();
    const file = () => node.disk.file(snapshotName(info));
    const original = file();
    const intact = Bun.hash(original.read(0, info.byteLength));
    sim.takeSnapshot(node).wait();
    expect(file() === original).toBe(true);

    original.flipBit(info.byteLength - 90, 0);
    const requests = [sim.takeSnapshot(node), sim.takeSnapshot(node)];
    expect(requests.map((request) => request.wait())).toEqual([info, info]);
    expect(Bun.hash(file().read(0, info.byteLength))).toBe(intact);
  },
);
