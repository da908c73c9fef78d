/** Assembles the enrollment of a named node, which decides when `openNode` is called. */
import { Enrollment, type EnrollmentOptions } from "../actors/enrollment/enrollment.actor";
import { type LinkEnvironment, linkLimitsFor } from "../actors/links/link-environment";
import type { Admission } from "../machines/enrollment/survey";
import type { Naming } from "../model/enrollment";
import { deriveClusterId } from "./cluster-id";
import { logKeptDeletions } from "./kept-deletions";
import type { JoinInfo, NodeSetup } from "./node-setup";
import { firstPeerPort } from "./peer-port";

export interface EnrollmentSetup
  extends Pick<NodeSetup, "clusterToken" | "peer" | "timing">,
    Pick<EnrollmentOptions, "backups" | "naming" | "settings" | "token"> {}

/** What one start of a named node takes over from its enrollment. */
export interface EnrolledStart extends Pick<NodeSetup, "joinInfo" | "nodeId"> {
  /** Whether this start founds the cluster. */
  readonly isFounding: boolean;
  /** The checksum of the backup that this start must restore, if any. */
  readonly pledgedChecksum: number | null;
  readonly enrollment: Enrollment;
}

export interface EnrollmentEnvironment
  extends Pick<EnrollmentOptions, "diskSeed" | "files" | "logger" | "onWaiting" | "stopNode">,
    Pick<LinkEnvironment, "clock" | "network" | "scheduleFlush"> {
  /** Must pass `start` on to `openNode`, and start that node. */
  startNode(start: EnrolledStart): void;
}

/** Returns an enrollment that has not started. */
export function openEnrollment(
  setup: EnrollmentSetup,
  { clock, network, scheduleFlush, startNode, ...environment }: EnrollmentEnvironment,
): Enrollment {
  const { backups, clusterToken, naming, settings, timing, token } = setup;
  const limits = linkLimitsFor(timing.electionTimeoutMs);
  logKeptDeletions(environment.files, environment.logger);
  const enrollment: Enrollment = new Enrollment({
    ...environment,
    backups,
    clusterToken,
    naming,
    settings,
    token,
    listen: firstPeerPort(setup, naming.address).listen ?? naming.address,
    links: { clock, limits, network, scheduleFlush, seed: naming.name, watch: null },
    startNode: (nodeId, admission) => {
      const joinInfo = admission && toJoinInfo(admission, naming, clusterToken);
      const isFounding = admission?.clusterId === null;
      const pledgedChecksum = admission?.checksum ?? null;
      startNode({ enrollment, isFounding, joinInfo, nodeId, pledgedChecksum });
    },
  });
  return enrollment;
}

const toJoinInfo = (
  { clusterId, diskId, founders }: Admission,
  { address }: Naming,
  clusterToken: string,
): JoinInfo => ({
  clusterId: clusterId ?? deriveClusterId(clusterToken, founders.voters),
  founders,
  peerAddress: address,
  diskId,
});
