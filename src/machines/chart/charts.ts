/** Registry of all statecharts, by name. */
import type { AnyStateMachine } from "xstate";
import { enrollmentMachine } from "../enrollment/enrollment.machine";
import { acceptanceMachine } from "../links/acceptance.machine";
import { connectionMachine } from "../links/connection.machine";
import { raftMachine } from "../raft/raft.machine";
import { snapshotterMachine } from "../snapshots/snapshotter.machine";
import { replicatorChart } from "./replicator-chart";

export const charts: Readonly<Record<string, AnyStateMachine>> = {
  raft: raftMachine,
  replicator: replicatorChart,
  compaction: snapshotterMachine,
  connection: connectionMachine,
  acceptance: acceptanceMachine,
  enrollment: enrollmentMachine,
};
