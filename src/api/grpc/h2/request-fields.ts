/** The header fields of a request. Source: RFC 9113, sections 8.2 and 8.3. */
import type { HeaderField } from "./hpack";

/**
 * Headers by lower-case name, including pseudo-headers such as `:path`. The first value of a
 * repeated header wins, because Python's etcd client sends its token twice.
 */
export type RequestFields = ReadonlyMap<string, string>;

const PSEUDO_FIELDS = new Set([":method", ":scheme", ":authority", ":path"]);
const REQUIRED = [":method", ":scheme", ":path"];
/** Connection-specific headers of HTTP/1.1, which HTTP/2 forbids. */
const FORBIDDEN = new Set([
  "connection",
  "proxy-connection",
  "keep-alive",
  "transfer-encoding",
  "upgrade",
]);
const NAME = /^[!#-'*+.^-z|~\d-]+$/;
const INVALID_IN_VALUE = /[\0\r\n]/;

/** Validates the headers of a request. Returns null if they are malformed. */
export function requestFields(fields: readonly HeaderField[]): RequestFields | null {
  const request = new Map<string, string>();
  let hasRegular = false;
  for (const { name, value } of fields) {
    const isKnown = request.has(name);
    const isPseudo = PSEUDO_FIELDS.has(name);
    if (isPseudo && (hasRegular || isKnown)) return null;
    if (!isPseudo && (!NAME.test(name) || FORBIDDEN.has(name))) return null;
    if (INVALID_IN_VALUE.test(value)) return null;
    if (name === "te" && value.toLowerCase() !== "trailers") return null;
    hasRegular ||= !isPseudo;
    if (!isKnown) request.set(name, value);
  }
  return REQUIRED.every((name) => request.get(name)) ? request : null;
}
