import { LOCK_TTL_MS } from "../engine/clients";
import { type Lesson, prompt, wait } from "../engine/script";
import { castOf, haveCaughtUp, lastIndex } from "./shared-steps";

export const lock: Lesson = {
  id: "lock",
  title: "A lock whose holder pauses",
  seed: 3,
  nodes: 3,
  prompts: 4,
  startsWithLeader: true,
  *play(world) {
    const { clients } = world;
    const { leader } = castOf(world);
    yield prompt(
      "Two programs must never do a job at the same time, so they use a lock. The lock is a key " +
        "with a **lease**: it disappears unless its holder renews it within " +
        `${LOCK_TTL_MS / 1000} seconds. Otherwise a crashed holder would keep it forever.`,
      "Let programs A and B request the lock",
    );
    const a = clients.lock("A", leader);
    yield wait("The lease and the lock are entries in the log.", () => a.grant !== null, 2);
    const before = lastIndex(world, leader);
    const b = clients.lock("B", leader);
    yield wait(
      "Program B joins the queue.",
      () => lastIndex(world, leader) > before + 1 && haveCaughtUp(world, [leader]),
      2,
    );
    yield prompt(
      `A holds the lock. With it came the **fencing token** ${a.grant?.token}, a number that ` +
        "grows with each holder. Now A freezes, as in a long garbage collection.",
      "Pause program A",
    );
    world.announce("Program A is paused, and stops renewing its lease.");
    a.host.pause();
    yield wait(
      "Time runs faster until A's lease expires. The new entries are B's renewals.",
      () => b.grant !== null,
      16,
    );
    yield prompt(
      `The lease expired, and B holds the lock with token ${b.grant?.token}. A still believes ` +
        "that it holds the lock too. No lock service can prevent that.",
      "Let B write",
    );
    const current = clients.writeFenced(b);
    yield wait("The write carries B's token.", () => current.status !== "pending");
    yield prompt(
      "B's write succeeded. A was about to write when it froze, and will do so when it wakes up.",
      "Resume program A",
    );
    world.announce("Program A resumes where it stopped.");
    a.host.resume();
    const stale = clients.writeFenced(a);
    yield wait("The write carries A's old token.", () => stale.status !== "pending");
    return (
      "A's request is in the log, but it failed the check of its token, so B's result stands. " +
      "**A lock alone cannot stop a paused holder. " +
      "The storage must check the fencing token with every write.**"
    );
  },
};
