/**
 * The limits that an operator can change, and the sizes that follow from them.
 *
 * Only the node that receives a request from a client checks them. Forwarding, replication, the log
 * and snapshots accept anything up to the ceilings, so members may have different limits.
 */
import { BODY_BYTES_MAX, TXN_BYTES_MAX, TXN_OPERATIONS_MAX, VALUE_BYTES_MAX } from "./limits";

export interface RequestLimits {
  /** `--max-txn-ops`: the conditions of a transaction, and the operations in each branch. */
  readonly txnOperationsMax: number;
  /** `--max-request-bytes`: the total size of the keys and values in a write. */
  readonly requestBytesMax: number;
}

export const DEFAULT_REQUEST_LIMITS: RequestLimits = {
  txnOperationsMax: TXN_OPERATIONS_MAX,
  requestBytesMax: TXN_BYTES_MAX,
};

/**
 * The highest settings. The command of such a request fits into a peer frame, and two versions of
 * its largest key fit into a snapshot block.
 */
export const REQUEST_LIMIT_CEILINGS: RequestLimits = {
  txnOperationsMax: 16_384,
  requestBytesMax: 10 * 1024 * 1024,
};

/** The largest value in the HTTP API. It stays at 1 MiB unless the request limit is raised. */
export const httpValueBytesMax = ({ requestBytesMax }: RequestLimits): number =>
  requestBytesMax > TXN_BYTES_MAX ? requestBytesMax : Math.min(requestBytesMax, VALUE_BYTES_MAX);

/**
 * Marks a transaction of `balsa import` or `balsa rollback`, whose values a node has stored before.
 * See `api/rest/keys/stored-values.ts`.
 */
export const STORED_VALUES_HEADER = "x-balsa-stored-values";

/** The largest HTTP body. It grows with the request limit, to leave space for escapes. */
export const httpBodyBytesMax = ({ requestBytesMax }: RequestLimits): number =>
  Math.ceil(BODY_BYTES_MAX * Math.max(1, requestBytesMax / TXN_BYTES_MAX));
