/** Values on the command line: as they are read, shown and told in JSON. */
import { isUtf8 } from "node:buffer";
import { escapeControls, escapeControlsInLines } from "../base/control-characters";
import { describeJsonError } from "../base/json-errors";
import { JsonText, type NewValue, type StoredValue } from "../client/index";
import { UsageError } from "./exit-codes";

export const VALUE_KINDS = ["text", "json", "bytes"] as const;
export type ValueKind = (typeof VALUE_KINDS)[number];

/** A byte order mark is a character like any other: it is kept. */
const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** What `bytes` are to be stored as. **Errors**: `UsageError` where they are no such thing. */
export function readValue(bytes: Uint8Array<ArrayBuffer>, kind: ValueKind): NewValue {
  if (kind === "bytes") return bytes;
  if (kind === "json") return readJson(bytes, "the value");
  return readText(bytes, "the value is not well-formed UTF-8: store it with --as bytes");
}

/** **Errors**: `UsageError`, with `refusal` as its message. */
export function readText(bytes: Uint8Array, refusal: string): string {
  try {
    return utf8.decode(bytes);
  } catch {
    throw new UsageError(refusal);
  }
}

/**
 * JSON goes on as it was written: parsed and written anew, long numbers would be rounded and the
 * first of two members of one name lost, where a node says what is wrong.
 *
 * **Errors**: `UsageError`, which begins with `name`.
 */
export function readJson(bytes: Uint8Array, name: string): JsonText {
  // Some editors put a byte order mark before any text. JSON has none.
  const json = readText(bytes, `${name} is not well-formed UTF-8`).replace(/^\uFEFF/, "");
  try {
    JSON.parse(json);
    return new JsonText(json);
  } catch (error) {
    throw new UsageError(`${name} is not JSON: ${describeJsonError(json) ?? error}`);
  }
}

/** A value by itself: bytes as they are, text unquoted, anything else as compact JSON. */
export const rawValue = (value: StoredValue): string | Uint8Array =>
  typeof value === "string" || value instanceof Uint8Array ? value : toJson(value);

/** A value by itself on a terminal: controls are escaped, and so are bytes that are not UTF-8. */
export function printableValue(value: StoredValue): string {
  const raw = rawValue(value);
  if (typeof raw === "string") return escapeControlsInLines(raw);
  if (isUtf8(raw)) return escapeControlsInLines(utf8.decode(raw));
  const hex = (byte: string) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return Buffer.from(raw)
    .toString("latin1")
    .replace(/[^ -~]/g, hex);
}

/** A value in a row: text in quotes, so that "1" and 1 are two. */
export const shownValue = (value: StoredValue): string =>
  value instanceof Uint8Array ? `<${value.byteLength} bytes>` : escapeControls(toJson(value));

/** An answer in JSON, as the API tells it: bytes as base64, with `encoding` beside them. */
export function toJson(answer: unknown): string {
  if (answer instanceof JsonText) return answer.text;
  if (Array.isArray(answer)) return `[${answer.map(toJson).join()}]`;
  if (typeof answer !== "object" || answer === null) return JSON.stringify(answer) ?? "null";
  const members = isWithBytes(answer)
    ? { ...answer, value: Buffer.from(answer.value).toString("base64"), encoding: "base64" }
    : answer;
  const texts = Object.entries(members)
    .filter(([, member]) => member !== undefined)
    .map(([name, member]) => `${JSON.stringify(name)}:${toJson(member)}`);
  return `{${texts.join()}}`;
}

const isWithBytes = (part: object): part is { readonly value: Uint8Array } =>
  "value" in part && part.value instanceof Uint8Array;
