import { isVoter } from "../../../machines/raft/context";
import { type Lesson, prompt, wait } from "../engine/script";
import { castOf, haveCaughtUp, lastIndex, write } from "./shared-steps";

const NEW_NODE = 4;

export const membership: Lesson = {
  id: "membership",
  title: "Adding a node",
  seed: 3,
  nodes: 3,
  prompts: 3,
  startsWithLeader: true,
  *play(world) {
    const { first, leader } = castOf(world);
    yield prompt(
      "The list of members defines what a majority is, so all nodes must agree on it. Raft " +
        "stores it in the log, in the entries marked **config**, and changes one node at a time.",
      `Add node ${NEW_NODE}`,
    );
    world.perform({ kind: "add" });
    const isStored = () => world.contextOf(NEW_NODE).durableIndex === lastIndex(world, leader);
    yield wait(
      "The new node is empty. It gets the log from the leader.",
      () => haveCaughtUp(world, [NEW_NODE]) && isStored(),
    );
    yield prompt(
      `Node ${NEW_NODE} is a **learner**: it has the log but no vote, and a majority is still 2 ` +
        "of 3. An empty voter could have delayed writes until it had caught up.",
      "Wait for the promotion",
    );
    const { id } = world.sim.node(NEW_NODE);
    yield wait(
      "The leader checks that the learner keeps up.",
      () => isVoter(world.contextOf(leader), id),
      4,
    );
    yield wait("Another config entry makes it a voter.", () => haveCaughtUp(world, world.ids));
    yield prompt(
      "There are four voters, so a majority is now three. See which nodes the next write needs.",
      `Kill node ${first}, write x=1`,
    );
    world.perform({ kind: "kill", node: first });
    yield* write(world, leader, "x=1", "Two copies are no longer enough.", 0.6);
    return (
      `The write needed node ${NEW_NODE}. **Changing one node at a time is safe, because any 2 ` +
      "of the old 3 and any 3 of the new 4 share a node.** Four nodes survive only one failure, " +
      "like three, which is why clusters have odd sizes."
    );
  },
};
