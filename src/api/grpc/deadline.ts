/** The deadline of a call, which gRPC and the JSON gateway share. */
import { STATUS, type Status } from "./calls";

const TIMER_MS_MAX = 2 ** 31 - 1;

const UNITS_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 0.001,
  n: 0.000_001,
};

/** Parses a `grpc-timeout` header to milliseconds. Returns null if it is invalid. */
export function parseGrpcTimeout(text: string): number | null {
  const unit = UNITS_MS[text.slice(-1)];
  if (unit === undefined || !/^\d{1,8}.$/.test(text)) return null;
  return Math.min(TIMER_MS_MAX, Number(text.slice(0, -1)) * unit);
}

/** The status of a call whose `grpc-timeout` has passed. */
export const DEADLINE_EXCEEDED: Status = {
  code: STATUS.DEADLINE_EXCEEDED,
  message: "context deadline exceeded",
};
