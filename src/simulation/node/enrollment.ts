/** The production enrollment of a named node, on a simulated disk, clock and network. */
import type { Enrollment } from "../../actors/enrollment/enrollment.actor";
import type { StreamNetwork as Sockets } from "../../actors/links/stream";
import type { Clock } from "../../actors/runtime/clock";
import {
  type EnrollmentEnvironment,
  type EnrollmentSetup,
  openEnrollment,
} from "../../assembly/open-enrollment";
import type { SimulatedDisk } from "../disk/disk";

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
    ...{ clock, diskSeed, logger },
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
