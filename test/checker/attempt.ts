/** Runs one scenario to completion or to its first violation, and summarizes the run. */

import { TraceHash } from "../../src/simulation/cluster/trace-hash";
import type { NodeRecipe } from "../../src/simulation/node/node";
import { InvariantViolation } from "../../src/simulation/runtime/violation";
import { watchMarks } from "./marks";
import { Run } from "./run";
import type { Scenario } from "./scenario";

export interface Attempt {
  /** Null if all invariants held. */
  readonly violation: { readonly invariant: string; readonly detail: string } | null;
  /** Virtual time at the end. Units: ms. */
  readonly atMs: number;
  readonly events: number;
  /** Number of actions performed, by kind. */
  readonly done: Readonly<Record<string, number>>;
  /** The coverage marks that were reached. */
  readonly marks: readonly string[];
  /** Number of request outcomes, by kind. */
  readonly ends: Readonly<Record<string, number>>;
  /** The exemptions that were used. */
  readonly exemptions: readonly string[];
  /** The trace hash. */
  readonly hash: string;
}

export interface AttemptOptions {
  readonly recipe?: Partial<NodeRecipe>;
  /** Attaches observers before the run starts. */
  readonly watch?: (run: Run) => void;
}

/** Returns violations in the result. Other errors are simulator bugs and are thrown. */
export function attempt(scenario: Scenario, { recipe, watch }: AttemptOptions = {}): Attempt {
  const run = new Run(scenario, recipe);
  const trace = new TraceHash(run.cluster);
  const marks = watchMarks(run);
  watch?.(run);
  let violation: InvariantViolation | null = null;
  try {
    run.carryOut();
  } catch (error) {
    if (!(error instanceof InvariantViolation)) throw error;
    violation = error;
  }
  return {
    violation: violation && { invariant: violation.invariant, detail: violation.detail },
    atMs: run.cluster.clock.nowMs,
    events: run.cluster.clock.fired,
    done: Object.fromEntries(run.done),
    marks: [...marks],
    ends: Object.fromEntries(run.clients.ends),
    exemptions: [...run.exemptions.used],
    hash: trace.value,
  };
}
