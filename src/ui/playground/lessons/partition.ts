import { type Lesson, prompt, wait } from "../engine/script";
import { castOf, electionAmong, haveCaughtUp, lastIndex, write } from "./shared-steps";

export const partition: Lesson = {
  id: "partition",
  title: "A partition is not split brain",
  // With this seed, the larger side elects its leader without a split vote.
  seed: 2,
  nodes: 5,
  prompts: 5,
  startsWithLeader: true,
  *play(world) {
    const { leader, others } = castOf(world);
    // A neighbour in the drawing, so that the two sides are easy to see.
    const companion = (leader % world.ids.length) + 1;
    const larger = others.filter((id) => id !== companion);
    yield prompt(
      "This cluster has five nodes, so a majority is three. A **partition** splits the network " +
        "while all nodes keep running. If both sides accepted writes, their data would diverge. " +
        "That is called **split brain**.",
      `Cut off nodes ${leader} and ${companion}`,
    );
    world.announce(`The network splits: nodes ${leader} and ${companion} reach only each other.`);
    world.sim.partition([leader, companion], larger);
    yield prompt(
      `Node ${leader} has not noticed anything, and still acts as the leader of the smaller side.`,
      `Write x=1 via node ${leader}`,
    );
    const before = lastIndex(world, companion);
    const lost = world.clients.write(leader, "x", "1", 200);
    const { id } = world.sim.node(companion);
    yield wait(
      "The entry reaches one follower. The other messages are lost.",
      () => (world.contextOf(leader).leadership?.matchIndex.get(id) ?? 0) > before,
    );
    yield prompt(
      "x=1 is on 2 of 5 nodes. That is not a majority, so it is **not committed**, and the " +
        "client gets no confirmation. Meanwhile, the other three nodes hear no heartbeats.",
      "Let time pass",
    );
    const next = yield* electionAmong(world, larger);
    const lingers = world.contextOf(leader).leadership !== null;
    const oldLeader = lingers ? "still calls itself leader, of an old term" : "has stepped down";
    yield prompt(
      `Node ${next} won three votes and leads a higher term. The smaller side cannot do that: ` +
        `it has only two votes. Node ${leader} ${oldLeader}, and can commit nothing.`,
      `Write x=2 via node ${next}`,
    );
    yield* write(world, next, "x=2", "This entry can reach three nodes.");
    yield wait("The first write is still open.", () => lost.status !== "pending", 4);
    yield prompt(
      "x=2 is committed. The logs of the two sides differ, but only one side has confirmed " +
        "anything to a client.",
      "Heal the network",
    );
    world.perform({ kind: "heal" });
    yield wait("Watch x=1 in the logs.", () => haveCaughtUp(world, world.ids));
    return (
      "The new leader overwrote x=1, which no client was ever promised. **At most one side of a " +
      "partition has a majority, so at most one side can elect a leader or commit.** An old " +
      "leader can linger on the other side, but it cannot confirm anything."
    );
  },
};
