/** Encodes and parses gRPC's timeout and status headers. */
import { STATUS, type Status } from "./calls";
import { encodeHeaders, type HeaderField } from "./h2/hpack";

/** The maximum length of a status message, in characters. */
const STATUS_TEXT_MAX = 4096;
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

/** Percent-encodes `%` and all bytes outside printable ASCII. */
const percentEncoded = (text: string): string =>
  Buffer.from(text.slice(0, STATUS_TEXT_MAX))
    .toString("latin1")
    .replace(/[^ -$&-~]/g, (byte) => {
      return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
    });

const RESPONSE_FIELDS: readonly HeaderField[] = [
  { name: ":status", value: "200" },
  { name: "content-type", value: "application/grpc" },
];

const statusFields = ({ code, message }: Status): readonly HeaderField[] => [
  { name: "grpc-status", value: String(code) },
  ...(message === "" ? [] : [{ name: "grpc-message", value: percentEncoded(message) }]),
];

export const SUCCESS: Status = { code: STATUS.OK, message: "" };
/** The status of a call whose `grpc-timeout` has passed. */
export const DEADLINE_EXCEEDED: Status = {
  code: STATUS.DEADLINE_EXCEEDED,
  message: "context deadline exceeded",
};

/** The header block that precedes the first message of a response. */
export const RESPONSE_HEADERS: Uint8Array = encodeHeaders(RESPONSE_FIELDS);

const successTrailers = encodeHeaders(statusFields(SUCCESS));
/** Encodes the trailers that follow the last message of a response. */
export const trailers = (status: Status): Uint8Array =>
  status === SUCCESS ? successTrailers : encodeHeaders(statusFields(status));

/** Encodes a Trailers-Only response, for a call that sends no message. */
export const statusOnly = (status: Status, more: readonly HeaderField[] = []): Uint8Array =>
  encodeHeaders([...RESPONSE_FIELDS, ...statusFields(status), ...more]);

/** Encodes a plain HTTP status, for a request that is not gRPC. */
export const httpStatus = (status: number): Uint8Array =>
  encodeHeaders([{ name: ":status", value: String(status) }]);
