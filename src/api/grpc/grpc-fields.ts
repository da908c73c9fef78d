/** Encodes gRPC's status headers. */
import { STATUS, type Status } from "./calls";
import { encodeHeaders, type HeaderField } from "./h2/hpack";

/** The maximum length of a status message, in characters. */
const STATUS_TEXT_MAX = 4096;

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
