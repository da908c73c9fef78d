/** The public test kit: see the README beside this file. */

export { type ClientHost, ClientNetwork } from "./client-network";
export {
  type ClusterOptions,
  NODES_MAX,
  NODES_MIN,
  SimulatedCluster,
  simulatedTiming,
} from "./cluster";
export type { DiskFault, DiskOperation } from "./disk-faults";
export { calmNetwork, type NetworkFaults } from "./network";
export type { ClusterObserver, SimulatedNode } from "./node";
export type { LifeEnd, ProcessEnd, SentMessage } from "./observer";
export { Asked, NobodyAnswersError, NodeUnavailableError, PendingRequest } from "./pending-request";
export { runUntilSettled } from "./run-async";
export {
  type NodeRef,
  type RequestOptions,
  type Simulation,
  type SimulationOptions,
  simulate,
  type WriteOptions,
} from "./simulation";
export { TraceHash } from "./trace-hash";
export { InvariantViolation } from "./violation";
