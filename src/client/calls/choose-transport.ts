/** Selects the transport for the runtime and the client's options. */
import { bun } from "../../base/bun";
import type { ClientOptions } from "../arguments/options";
import { withToken } from "../http/authorization";
import { type Certificates, tlsSettings } from "../http/certificates";
import { hasNodeModules, isFetchCustomized, isNode, nodeTransport } from "../http/node-transport";
import { isLoopback } from "../http/proxy";
import { defaultRuntime } from "../http/runtime";
import { fetchTransport, type Transport } from "../http/transport";

const viaFetch = fetchTransport(defaultRuntime.fetch);
/** Shared by all clients without certificates, so that short-lived clients reuse connections. */
const viaNode = nodeTransport();

/** Throws a `TypeError` for an invalid token, or if the runtime cannot use certificates. */
export function chooseTransport(
  { surroundings, token }: ClientOptions,
  certificates: Certificates | null,
): Transport {
  const fetch = surroundings?.fetch;
  const transport = fetch === undefined ? builtInTransport(certificates) : fetchTransport(fetch);
  return token ? withToken(token, transport) : transport;
}

function builtInTransport(certificates: Certificates | null): Transport {
  if (certificates === null) {
    if (!isNode()) return viaFetch;
    return (url, request) => (isFetchCustomized() ? viaFetch : viaNode)(url, request);
  }
  const tls = tlsSettings(certificates);
  if (bun !== undefined) {
    return fetchTransport((url, init) => {
      const options = { ...init, tls, ...(isLoopback(url) && { proxy: false as const }) };
      return fetch(url, options);
    });
  }
  if (hasNodeModules()) return nodeTransport(tls);
  throw new TypeError(
    "ca, cert and key need Bun, or Node 20.16 or later; browsers have certificates of their own",
  );
}
