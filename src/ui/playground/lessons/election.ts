import { type Lesson, prompt, wait } from "../engine/script";
import { castOf, electionAmong, haveCaughtUp, TIMER_PACE } from "./shared-steps";

export const election: Lesson = {
  id: "election",
  title: "Electing a leader",
  seed: 3,
  nodes: 3,
  prompts: 5,
  startsWithLeader: false,
  *play(world) {
    yield prompt(
      "Three servers, called **nodes**, must keep the same list of commands, the **log**. One of " +
        "them, the **leader**, decides the order, and the **followers** copy it. There is no " +
        "leader yet. The ring around each node is its **election timer**, of random length.",
      "Start the timers",
    );
    const hasTimedOut = (id: number) => world.contextOf(id).election !== null;
    yield wait("The timers run down.", () => world.ids.some(hasTimedOut), TIMER_PACE);
    const first = world.ids.find(hasTimedOut);
    yield prompt(
      `Node ${first}'s timer ran out first, so it runs for leader. It first asks whether it ` +
        "could win (a **pre-vote**). Then it starts a new **term**, a numbered round with at " +
        "most one leader, and requests real votes as a **candidate**. Each node has **one vote " +
        "per term**.",
      "Hold the election",
    );
    yield wait("Watch the requests go out and the votes come back.", () => world.leader !== null);
    const { leader, others } = castOf(world);
    yield prompt(
      `Node ${leader} won as soon as it had its own vote and one more: 2 of 3, a **majority**. ` +
        "A rival would also need two votes, but there are only three in all. So this term " +
        "cannot have a second leader.",
      "Let it lead",
    );
    yield wait(
      "The leader copies its first log entries, which are housekeeping, to the followers.",
      () => haveCaughtUp(world, world.ids),
      2,
    );
    const idleUntilMs = world.sim.nowMs + 100;
    yield wait(
      "The small dots are **heartbeats**. Each one refills the timer of a follower.",
      () => world.sim.nowMs >= idleUntilMs,
    );
    yield prompt(
      "Each command in the logs is an **entry**. The first two are the cluster's housekeeping. " +
        "With nothing more to send, the leader sends **heartbeats**, the small dots. Each one " +
        "refills a follower's timer, so no election starts. What if they stop?",
      `Kill node ${leader}`,
    );
    world.perform({ kind: "kill", node: leader });
    const next = yield* electionAmong(world, others);
    const term = world.contextOf(next).currentTerm;
    yield prompt(
      `Node ${next} leads term ${term}. The two running nodes are still a majority of three, so ` +
        `they did not need node ${leader}.`,
      `Restart node ${leader}`,
    );
    world.perform({ kind: "restart", node: leader });
    yield wait("The old leader comes back.", () => haveCaughtUp(world, world.ids), 2);
    return (
      `Node ${leader} saw the higher term and follows node ${next}. **Any node may run for ` +
      "leader when its timer runs out, and it wins with the votes of a majority.** The next " +
      "lesson adds one condition: its log must be up to date."
    );
  },
};
