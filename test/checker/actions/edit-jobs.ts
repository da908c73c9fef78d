import { type ActionKind, drawTarget, type Target } from "../scenario";
import type { JobEditorOptions } from "../workloads/job-editors";

/** Two programs add, read, reschedule and cancel jobs that a worker runs. */
export const editJobs: ActionKind<JobEditorOptions & { readonly node: Target }> = {
  name: "edit jobs",
  group: "client",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    calls: 6,
    pauseMs: random.pick([5, 50, 300]),
    timeoutMs: random.pick([500, 3000]),
  }),
  perform(run, { node, ...options }) {
    run.jobEditors.start(run.target(node), options);
  },
};
