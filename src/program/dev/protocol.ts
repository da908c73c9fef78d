/** The messages between the `dev` commands, the supervisors and their nodes. */
import type { Configuration } from "../../model/types";
import type { DevOptions } from "../cli/commands/dev";
import { findSocket, socketPath } from "./control-socket";
import { FOUNDERS } from "./layout";

/** The nodes that are cut off from the others, and their peer addresses. */
export interface Isolation {
  readonly isolatedIds: readonly number[];
  readonly isolatedAddresses: readonly string[];
}

/** Sent to a node before it starts, and after every change. */
export interface Partition extends Isolation {
  /** Whether the receiver is one of the isolated nodes. */
  readonly isIsolated: boolean;
}

/** Sent by a node once it serves clients, and after every change. */
export interface NodeReport {
  readonly term: number;
  readonly leaderId: number | null;
  readonly isReady: boolean;
  /** The committed membership. It keeps its peer addresses when `--port` changes. */
  readonly configuration: Configuration;
  /** The partition that the node enforces. */
  readonly isolatedIds: readonly number[];
}

/** What a node sends to its supervisor. `listening` requests the first `Partition`. */
export type NodeMessage = "listening" | "removed" | NodeReport;

export interface NodeState {
  readonly id: number;
  readonly isRunning: boolean;
  readonly report: NodeReport | null;
  /** The exit code of the node's previous process, if there was one. */
  readonly exitCode?: number | undefined;
  /** Whether that process exited because the cluster knows the node with other data. */
  readonly isLost?: boolean | undefined;
}

export type SupervisorRequest =
  | { readonly kind: "state" }
  | { readonly kind: "kill" | "stop" | "start"; readonly id: number }
  | { readonly kind: "add"; readonly id: number; readonly token: string | undefined }
  | { readonly kind: "partition"; readonly isolation: Isolation };

/** The response to every request. */
export interface SupervisorState {
  readonly founder: number;
  readonly options: DevOptions;
  readonly isolation: Isolation;
  readonly nodes: readonly NodeState[];
}

/** Only a suspended supervisor takes this long. */
const RESPONSE_TIMEOUT_MS = 30_000;

/** Returns null if the supervisor is not running. Throws if it rejects the request. */
export async function callSupervisor(
  data: string,
  founder: number,
  request: SupervisorRequest,
): Promise<SupervisorState | null> {
  const unix = findSocket(socketPath(data, founder));
  if (unix === null) return null;
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
  const init = { unix, signal, method: "POST", proxy: false, body: JSON.stringify(request) };
  const response = await fetch("http://localhost/", init).catch(() => null);
  if (signal.aborted) throw new Error(`the supervisor of node ${founder} does not respond`);
  if (response === null) return null;
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as SupervisorState;
}

/** Sends a request to every running supervisor. */
export async function callSupervisors(
  data: string,
  request: SupervisorRequest,
): Promise<readonly SupervisorState[]> {
  const states = await Promise.all(FOUNDERS.map((id) => callSupervisor(data, id, request)));
  return states.filter((state) => state !== null);
}
