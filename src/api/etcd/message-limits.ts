/** The limits on etcd's messages, which are checked before a message is decoded. */
import { DEFAULT_REQUEST_LIMITS, type RequestLimits } from "../../model/request-limits";

/** Fits the largest gRPC message in base64, with the JSON around it. */
export const GATEWAY_BODY_BYTES_MAX = 3 * 1024 * 1024;
/**
 * The maximum number of objects, arrays and commas in a body, which determine the cost of parsing.
 * The largest valid transaction has less than a quarter of this.
 */
export const GATEWAY_BODY_ITEMS_MAX = 32_768;

/** How far the operator has raised the request limits above their defaults. */
export function limitGrowth({ requestBytesMax, txnOperationsMax }: RequestLimits) {
  return {
    bytes: Math.max(0, requestBytesMax - DEFAULT_REQUEST_LIMITS.requestBytesMax),
    operations: Math.max(0, txnOperationsMax - DEFAULT_REQUEST_LIMITS.txnOperationsMax),
  };
}

/** The limits on the body of a request to the JSON gateway. */
export function gatewayLimits(limits: RequestLimits) {
  const { bytes, operations } = limitGrowth(limits);
  return {
    bytesMax: GATEWAY_BODY_BYTES_MAX + 2 * bytes + 512 * operations,
    itemsMax: GATEWAY_BODY_ITEMS_MAX + 24 * operations,
  };
}
