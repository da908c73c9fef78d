/** Figure 8 of the Raft paper, with three nodes. */
import { logIndex } from "../../../model/types";
import { type Lesson, prompt, wait } from "../engine/script";
import { storedIndex } from "../engine/switches";
import { MESSAGE_BYTES_MAX, type World } from "../engine/world";
import { castOf, electionAmong, haveCaughtUp, lastIndex } from "./shared-steps";

/** Leaves one entry on the leader alone, and a rival entry of a later term on another node. */
function* createRivalEntries(world: World) {
  const { leader, others } = castOf(world);
  const index = lastIndex(world, leader) + 1;
  const isStoredBy = (id: number) => world.contextOf(id).durableIndex >= index;
  yield prompt(
    "Is an entry safe as soon as a majority stores it? Not always. This is figure 8 of the Raft " +
      `paper. First, node ${leader} stores a write and fails before it can send it. The value is ` +
      "big, so that it later travels in a message of its own. Cut links stop stray messages.",
    `Write x=big, kill node ${leader}`,
  );
  world.perform({ kind: "isolate", node: leader });
  world.clients.write(leader, "x", "x".repeat(MESSAGE_BYTES_MAX + 1), 50);
  yield wait("Only the leader gets the entry.", () => isStoredBy(leader));
  world.perform({ kind: "kill", node: leader });
  const rival = yield* electionAmong(world, others);
  yield wait("A new leader starts its term with an empty entry.", () => isStoredBy(rival));
  yield prompt(
    `Node ${rival} leads and has put a **no-op**, the empty entry that starts a term, at index ` +
      `${index}. Now it fails too, before that entry arrives anywhere.`,
    `Kill node ${rival}, restart node ${leader}`,
  );
  const third = others.find((id) => id !== rival) ?? 0;
  world.perform({ kind: "kill", node: rival });
  world.perform({ kind: "cut", node: rival, peer: third });
  world.perform({ kind: "connect", node: leader, peer: third });
  world.perform({ kind: "restart", node: leader });
  return { index, leader, rival, third };
}

function* play(world: World) {
  const { index, leader, rival, third } = yield* createRivalEntries(world);
  const termOn = (id: number) => world.sim.node(id).witness.termAt(logIndex(index));
  yield* electionAmong(world, [leader]);
  yield wait(
    `Node ${leader} leads again, and copies its old entry to node ${third}.`,
    () => storedIndex(world.contextOf(leader), world.sim.node(third).id) >= index,
  );
  const isCommitted = world.contextOf(leader).commitIndex >= index;
  yield prompt(
    `x=big is now on 2 of 3 nodes. It is from term ${termOn(leader)}, and node ${leader} leads ` +
      `term ${world.contextOf(leader).currentTerm}, whose no-op has not reached node ${third}. ` +
      (isCommitted
        ? "With the rule off, the leader counts the copies and **commits x=big**. "
        : "The leader **does not commit x=big**. ") +
      `Note that node ${rival} has an entry of term ${termOn(rival)} at the same index.`,
    `Kill node ${leader}, restart node ${rival}`,
  );
  world.perform({ kind: "kill", node: leader });
  world.perform({ kind: "cut", node: leader, peer: third });
  world.perform({ kind: "connect", node: rival, peer: third });
  world.perform({ kind: "restart", node: rival });
  yield* electionAmong(world, [rival]);
  if (world.violation !== null) {
    return (
      `Node ${rival} won, because its last entry has the higher term. It lacks x=big, which was ` +
      "committed, and would overwrite it. **An old term's entry is not safe on a majority.**"
    );
  }
  yield prompt(
    `Node ${rival} won, because its last entry has a higher term than x=big. Watch index ${index}.`,
    "Let it replicate",
  );
  yield wait("The leader's log replaces the other.", () => haveCaughtUp(world, [rival, third]));
  return (
    "x=big was on a majority and is overwritten anyway. No harm is done, because it was never " +
    "committed. **A leader counts copies only for entries of its own term.** Committing one of " +
    "those commits all entries before it, which is why each leader starts with a no-op."
  );
}

export const oldTerm: Lesson = {
  id: "old-term",
  title: "Old entries (figure 8)",
  seed: 4,
  nodes: 3,
  prompts: 4,
  startsWithLeader: true,
  play,
};

export const countingOldTerms: Lesson = {
  ...oldTerm,
  id: "own-term",
  title: "Commit only current-term entries",
  breaks: "own-term",
};
