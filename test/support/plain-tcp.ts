import { tcpNetwork } from "../../src/platform/net/tcp";

/** Real TCP connections without TLS. */
export const plainTcp = tcpNetwork(null, { acceptsPlain: true });
