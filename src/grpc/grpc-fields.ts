/** gRPC's header fields: how timeouts and statuses are written. */
import { STATUS, type Status } from "./calls";
import { encodeHeaders, type HeaderField } from "./h2/hpack";

/** Characters of a status in the header fields. */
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

/** **Units**: ms from now on; null if `text` is no timeout. */
export function timeoutOf(text: string): number | null {
  const unit = UNITS_MS[text.slice(-1)];
  if (unit === undefined || !/^\d{1,8}.$/.test(text)) return null;
  return Math.min(TIMER_MS_MAX, Number(text.slice(0, -1)) * unit);
}

/** Bytes outside of printable ASCII, and `%` itself, travel as `%XX`. */
const percentEncoded = (text: string): string =>
  Buffer.from(text.slice(0, STATUS_TEXT_MAX))
    .toString("latin1")
    .replace(/[^ -$&-~]/g, (byte) => {
      return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
    });

const ANSWER_FIELDS: readonly HeaderField[] = [
  { name: ":status", value: "200" },
  { name: "content-type", value: "application/grpc" },
];

const statusFields = ({ code, message }: Status): readonly HeaderField[] => [
  { name: "grpc-status", value: String(code) },
  ...(message === "" ? [] : [{ name: "grpc-message", value: percentEncoded(message) }]),
];

export const SUCCESS: Status = { code: STATUS.OK, message: "" };

/** Precedes the first message of an answer. */
export const ANSWER: Uint8Array = encodeHeaders(ANSWER_FIELDS);

const successTrailers = encodeHeaders(statusFields(SUCCESS));
/** Follows the last message of an answer. */
export const trailers = (status: Status): Uint8Array =>
  status === SUCCESS ? successTrailers : encodeHeaders(statusFields(status));

/** Stands for the whole answer of a call that has no message. */
export const statusOnly = (status: Status, more: readonly HeaderField[] = []): Uint8Array =>
  encodeHeaders([...ANSWER_FIELDS, ...statusFields(status), ...more]);

/** The answer to a request that isn't gRPC at all. */
export const httpStatus = (status: number): Uint8Array =>
  encodeHeaders([{ name: ":status", value: String(status) }]);
