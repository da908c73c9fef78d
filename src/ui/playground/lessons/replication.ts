import { type Lesson, prompt, wait } from "../engine/script";
import { nodeList } from "../engine/steps";
import { castOf, electionAmong, haveCaughtUp, TIMER_PACE, write } from "./shared-steps";

export const replication: Lesson = {
  id: "replication",
  title: "A write needs a majority",
  // With this seed, the timer of the node that is behind runs out first.
  seed: 3,
  nodes: 3,
  prompts: 6,
  startsWithLeader: true,
  *play(world) {
    const { first: holder, leader, second: absent } = castOf(world);
    yield prompt(
      `Node ${leader} is the leader, and all three logs are equal. Does the cluster still work ` +
        "when a follower fails?",
      `Kill node ${absent}`,
    );
    world.perform({ kind: "kill", node: absent });
    yield prompt(
      "Now write something, and watch the logs. A new entry has an outline. It turns solid when " +
        "it is **committed**, which means that it can never be lost. Only then is the write " +
        "confirmed to the **client**, the program that sent it.",
      "Write x=1",
    );
    yield* write(world, leader, "x=1", "The leader stores the entry and sends it out.", 0.6);
    yield prompt(
      `x=1 is committed: ${nodeList([leader, holder])} have it on disk, and 2 of 3 is a ` +
        `majority. (Node ${holder} learns that it is committed from the next message.) But node ` +
        `${absent} lacks it. If that node became the leader, the write would be lost. Give it ` +
        "the chance.",
      `Kill the leader, restart node ${absent}`,
    );
    world.perform({ kind: "kill", node: leader });
    world.perform({ kind: "restart", node: absent });
    yield wait(
      "No heartbeats arrive, so the election timers run down.",
      () => world.contextOf(absent).election !== null,
      TIMER_PACE,
    );
    yield prompt(
      `Node ${absent} is running for leader without x=1. It needs a second vote, and only node ` +
        `${holder} is left to give it. Every request for a vote or a pre-vote says where the ` +
        "candidate's log ends.",
      `Let node ${holder} answer`,
    );
    const hasRefused = () => world.narrator.flights.some(({ kind }) => kind === "refusal");
    yield wait(`Node ${holder} compares the two logs.`, hasRefused, 0.6);
    yield prompt(
      `Node ${holder} says no: **a node never votes for a log that is behind its own.** (The log ` +
        "whose last entry has the higher term is ahead. If those terms are equal, the longer " +
        `one is.) So node ${absent} cannot win.`,
      "Finish the election",
    );
    const next = yield* electionAmong(world, [holder, absent]);
    yield prompt(
      `Node ${next}, which has x=1, is the leader. Node ${absent} still has to catch up.`,
      `Let node ${absent} catch up`,
    );
    yield wait("The leader finds where the two logs agree, and sends everything after that.", () =>
      haveCaughtUp(world, [holder, absent]),
    );
    return (
      "**Two of three are enough, because any two majorities share a node.** A committed write " +
      "is on two nodes, and a leader needs the votes of two. So one of those voters has the " +
      `write, as node ${holder} did, and refuses a candidate without it. **Only a node with ` +
      "every committed entry can become the leader.**"
    );
  },
};
