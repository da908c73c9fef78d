/** All lessons and experiments, in the order in which the page lists them. */
import { quote } from "../engine/link";
import { type Plan, PlanError } from "../engine/plan";
import { Run } from "../engine/run";
import type { Lesson } from "../engine/script";
import { election } from "./election";
import { acknowledgingEarly, votingBlindly, votingTwice } from "./experiments";
import { lock } from "./lock";
import { membership } from "./membership";
import { countingOldTerms, oldTerm } from "./old-term";
import { partition } from "./partition";
import { replication } from "./replication";
import { snapshots } from "./snapshots";

export const LESSONS: readonly Lesson[] = [
  election,
  replication,
  partition,
  oldTerm,
  snapshots,
  membership,
  lock,
];

export const EXPERIMENTS: readonly Lesson[] = [
  votingTwice,
  votingBlindly,
  acknowledgingEarly,
  countingOldTerms,
];

/** An experiment starts with its rule switched off. */
export const planOf = ({ breaks, id, nodes, seed }: Lesson): Plan => ({
  seed,
  nodes,
  switchedOff: breaks === undefined ? [] : [breaks],
  lesson: id,
  actions: [],
});

/** Starts a plan with the lesson that it names. Throws `PlanError`. */
export async function startRun(plan: Plan): Promise<Run> {
  if (plan.lesson === null) return Run.start(plan, null);
  const lesson = [...LESSONS, ...EXPERIMENTS].find(({ id }) => id === plan.lesson);
  if (lesson === undefined) throw new PlanError(`${quote(plan.lesson)} is not a lesson.`);
  if (plan.switchedOff.some((rule) => rule !== lesson.breaks)) {
    throw new PlanError("That lesson needs the rule that the link switches off.");
  }
  return Run.start(plan, lesson);
}
