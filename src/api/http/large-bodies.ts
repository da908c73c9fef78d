/**
 * Counts the large bodies that no route reserves memory for: those without a declared length, and
 * those of routes that do not write keys. They are received first, and then handled.
 */
import { SMALL_BODY_BYTES_MAX, TIMEOUT_MS_DEFAULT } from "../../model/limits";
import type { Credentials, Service } from "../../service/service";
import { urlPath } from "./origins";

/** The routes that reserve memory for a body of known length, and keep it until they respond. */
const WRITES_KEYS = /^\/(?:set$|v1\/(?:txn$|batch$|kv\/))/;

export function isUncountedBody({ headers, method, url }: Request): boolean {
  if (method === "GET") return false;
  const length = headers.get("content-length");
  if (length === null) return headers.has("transfer-encoding");
  return Number(length) > SMALL_BODY_BYTES_MAX && !WRITES_KEYS.test(urlPath(url));
}

/** Receives the body within the caller's share, and calls `handle` with a copy of the request. */
export async function handleCounted(
  service: Service,
  { credentials, request }: { readonly credentials: Credentials; readonly request: Request },
  handle: (received: Request) => Promise<Response>,
): Promise<Response> {
  const { method, signal, url } = request;
  const options = { timeoutMs: TIMEOUT_MS_DEFAULT, connection: request };
  const { bytes: body, release } = await service.receive(credentials, request, options);
  const headers = new Headers(request.headers);
  headers.delete("content-length");
  headers.delete("transfer-encoding");
  // Other requests may wait for minutes, for example for a lock.
  if (!WRITES_KEYS.test(urlPath(url))) release?.();
  try {
    const fullUrl = url.startsWith("/") ? `http://localhost${url}` : url;
    return await handle(new Request(fullUrl, { method, headers, body, signal }));
  } finally {
    release?.();
  }
}
