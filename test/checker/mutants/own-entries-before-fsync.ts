import { advanceCommitIndex } from "../../../src/machines/raft/leader";
import { ACKNOWLEDGED_IS_DURABLE, COMMIT_RULE } from "../check-names";
import { committingBy } from "./commit-rule";
import type { Mutant } from "./mutant";

export const ownEntriesBeforeFsync: Mutant = {
  id: "own-entries-before-fsync",
  bug: "A leader counts itself before its own disk has the entries.",
  source: "openraft@a9f696a9, etcd-io/etcd#14370",
  caughtBy: [COMMIT_RULE, ACKNOWLEDGED_IS_DURABLE],
  actions: committingBy((context) =>
    advanceCommitIndex({ ...context, durableIndex: context.log.lastIndex }),
  ),
};
