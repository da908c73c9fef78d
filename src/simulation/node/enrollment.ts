/** The production enrollment of a named node, on a simulated disk, clock and network. */
import type { Enrollment } from "../../actors/enrollment/enrollment.actor";
import type { StreamNetwork as Sockets } from "../../actors/links/stream";
import type { Clock } from "../../actors/runtime/clock";
import {
  type EnrollmentEnvironment,
  type EnrollmentSetup,
  openEnrollment,
} from "../../assembly/open-enrollment";
import type { ClusterId } from "../../model/types";
import { type RestoreSource, readChecksum } from "../../store/directory/restore";
import type { SimulatedDisk } from "../disk/disk";

/** The flags and backups that decide which cluster a simulated node founds or joins. */
export interface FoundingRules {
  /** The only cluster to which the node may belong. */
  readonly pinnedCluster: ClusterId | null;
  /** Whether the node runs as `balsa restore`, which joins no cluster and ignores objections. */
  readonly mustFound: boolean;
  /** Stands for the listing of `--backup-to`. Calls back with a reason not to found, or null. */
  findObjection(done: (objection: string | null) => void): void;
  /** The file of `--restore`. Its contents may change at any time. */
  readonly backup?: RestoreSource;
}

export function toFoundingSetup(
  rules: FoundingRules | undefined,
): Pick<EnrollmentSetup, "backups" | "settings"> {
  const { backup = null, mustFound = false, pinnedCluster = null } = rules ?? {};
  const restoreFile = backup?.path ?? null;
  return {
    settings: { abandonedClusters: [], mustFound, pinnedCluster, restoreFile },
    backups: {
      list(done) {
        if (rules === undefined) return done(null);
        rules.findObjection((reason) =>
          done(reason === null ? null : { kind: "unlistable", reason }),
        );
      },
      open: (done) =>
        done(backup && { kind: "opened", path: backup.path, checksum: readChecksum(backup) }),
    },
  };
}

/** The clock and the sockets of a simulated process. */
export interface ProcessResources {
  readonly clock: Clock;
  readonly sockets: Sockets;
}

export interface EnrollmentHost
  extends Pick<EnrollmentEnvironment, "diskSeed" | "logger" | "startNode"> {
  readonly disk: SimulatedDisk;
  /** Stops the node, and returns the resources with which the enrollment continues. */
  stopNode(): ProcessResources;
}

/**
 * Observers expect a node to end with its `SimulatedProcess`. When an enrollment stops its node and
 * applies again, it therefore moves to a new one.
 */
export function openSimulatedEnrollment(
  setup: EnrollmentSetup,
  first: ProcessResources,
  { disk, diskSeed, logger, startNode, stopNode }: EnrollmentHost,
): Enrollment {
  let current = first;
  const clock: Clock = {
    ...first.clock,
    setTimeout: (callback, delayMs) => current.clock.setTimeout(callback, delayMs),
    defer: (callback) => current.clock.defer(callback),
  };
  return openEnrollment(setup, {
    clock,
    diskSeed,
    logger,
    files: disk.mount(clock),
    network: {
      dial: (address, handlers) => current.sockets.dial(address, handlers),
      listen: (address, accept) => current.sockets.listen(address, accept),
    },
    scheduleFlush: clock.defer,
    // As in the program, a node starts and stops in a later turn.
    startNode: (start) =>
      clock.defer(() => {
        try {
          startNode(start);
        } catch (error) {
          if (!start.enrollment.onNodeFailed(error)) throw error;
        }
      }),
    stopNode: (done) =>
      clock.defer(() => {
        current = stopNode();
        clock.defer(done);
      }),
    onWaiting: () => {},
  });
}
