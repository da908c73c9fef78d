import { isResponsive } from "../../../machines/raft/policy/successors";
import { nodeId } from "../../../model/types";
import { type Lesson, prompt, wait } from "../engine/script";
import type { World } from "../engine/world";
import { castOf, haveCaughtUp, lastIndex, write } from "./shared-steps";

function* snapshot(world: World, node: number) {
  world.perform({ kind: "snapshot", node });
  yield wait(
    `Node ${node} writes its keys and values to a file.`,
    () => world.contextOf(node).snapshot?.lastIndex === lastIndex(world, node),
  );
}

export const snapshots: Lesson = {
  id: "snapshots",
  title: "Snapshots and log compaction",
  seed: 3,
  nodes: 3,
  prompts: 4,
  startsWithLeader: true,
  *play(world) {
    const { leader, second: absent } = castOf(world);
    yield prompt(
      "Every write makes the log longer, even if it only replaces a value. Let the log grow " +
        `while node ${absent} is away.`,
      `Kill node ${absent}, write x three times`,
    );
    world.perform({ kind: "kill", node: absent });
    for (const pair of ["x=1", "x=2", "x=3"])
      yield* write(world, leader, pair, "The log grows.", 2);
    yield prompt(
      "Three entries, but the result is only x=3. A **snapshot** stores that result, so that the " +
        "entries are no longer needed. Each node takes its own, without any vote.",
      `Take a snapshot on node ${leader}`,
    );
    yield* snapshot(world, leader);
    yield prompt(
      "The entries are still there. Balsa deletes only what the snapshot before the latest " +
        "covers, so that it can fall back on it if the latest file is damaged.",
      "Write y=1, take another snapshot",
    );
    yield* write(world, leader, "y=1", "One more entry.", 2);
    yield wait(
      `Node ${leader} keeps entries for node ${absent} until it misses its replies.`,
      () => {
        const { leadership } = world.contextOf(leader);
        return leadership !== null && !isResponsive(leadership, nodeId(absent));
      },
      8,
    );
    yield* snapshot(world, leader);
    const { baseIndex } = world.contextOf(leader).log;
    yield prompt(
      `Node ${leader} has deleted the entries up to ${baseIndex}. That is **log compaction**. ` +
        `But node ${absent} needs some of them.`,
      `Restart node ${absent}`,
    );
    world.perform({ kind: "restart", node: absent });
    yield wait("The leader cannot send entries that it has deleted.", () =>
      haveCaughtUp(world, [absent]),
    );
    return (
      `Node ${absent} got the snapshot instead, and has the same data without ever seeing those ` +
      "entries. **A snapshot covers only committed entries, so it can safely replace them.**"
    );
  },
};
