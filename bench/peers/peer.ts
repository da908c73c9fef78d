/** The interface through which scenarios start, load, inspect and stop a product. */
import type { Load, LoadReport } from "../load/load";
import type { PeerName } from "../measurement";
import type { Usage } from "./usage";

/** Startup options of a peer. */
export interface PeerOptions {
  /** Holds data and logs. It is on the same disk for every peer. */
  readonly folder: string;
  /** Extra command-line flags for the nodes. */
  readonly flags?: readonly string[];
  /** An alternative entry point for Balsa, relative to the repository. */
  readonly entry?: string;
  /** The repository to run Balsa from, if it is not this one. */
  readonly root?: string;
  /** Accesses Balsa through its etcd API. */
  readonly api?: "etcd";
  /** Runs one node of Balsa instead of three. */
  readonly isSingleNode?: boolean;
  /** Runs Balsa with TLS on all ports and token authentication. */
  readonly isSecured?: boolean;
}

/** A load report with the CPU time used by all of the peer's processes. */
export type DrivenReport = LoadReport & { readonly cpuSeconds: number };

export interface Peer {
  readonly name: PeerName;
  /** Starts on fresh data and resolves once a write has succeeded. */
  start(): Promise<void>;
  /** Stops all processes. The caller removes the folder. */
  stop(): Promise<void>;
  /** Runs a load to completion. */
  drive(load: Load): Promise<DrivenReport>;
  /** Preloads `count` keys for loads on present keys. */
  fill(count: number, valueBytes: number): Promise<void>;
  /** Returns the resource usage of all processes. */
  usage(): Usage;
  /** Returns the current term, or 0 for a product without elections. */
  term(): Promise<number>;
}
