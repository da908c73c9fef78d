/** Plays the playground without a page. */
import { parseLink } from "../../../src/ui/playground/engine/link";
import { startRun } from "../../../src/ui/playground/lessons/index";

/** Answers every prompt of a lesson. Throws if a wait does not end. */
export async function playLesson(plan, onPrompt = () => {}) {
  const run = await startRun(plan);
  while (run.cue !== null) {
    if (run.prompt === null) throw new Error(`the lesson is stuck at: ${run.cue.text}`);
    onPrompt(run);
    await run.act({ kind: "next" });
    await run.advance(run.nowUs + 5_000_000, () => run.cue === null);
  }
  run.close();
  return run;
}

/** Plays a link to its moment, as the page does. */
export async function playLink(fragment) {
  const { atUs, plan } = parseLink(fragment);
  const run = await startRun(plan);
  await run.advance(atUs);
  run.close();
  return run;
}

export const sentencesOf = (run) => run.world.steps.kept.map(({ text }) => text).join("\n");

/** A run with every kind of action, including a snapshot that is sent to a new node. */
export const EVENTFUL_LINK = `seed=7&nodes=3&do=${[
  "600000.write.1.x.1",
  "700000.slow-disk.2",
  "700000.write.2.y.2",
  "900000.snapshot.1",
  "900000.snapshot.2",
  "900000.snapshot.3",
  "1200000.fast-disk.2",
  "1200000.write.3.x.3",
  "1400000.snapshot.1",
  "1400000.snapshot.2",
  "1400000.snapshot.3",
  "1500000.add",
  "2200000.kill.1",
  "2600000.restart.1",
  "2700000.cut.2.3",
  "2800000.pause.3",
  "3000000.connect.2.3",
  "3000000.resume.3",
  "3100000.isolate.2",
  "3600000.heal",
  "4200000.read.4.x",
].join(",")}&at=4600000`;
