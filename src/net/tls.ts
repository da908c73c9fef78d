/** Checks the other end of a TLS connection: its certificate, and the node that it names. */
import type { X509Certificate } from "node:crypto";
import type { Socket } from "bun";
import { isIpAddress, parseAddress } from "../base/addresses";
import type { Credentials } from "../base/certificates";
import type { Address, NodeId } from "../model/types";
import { codeOf } from "./socket-errors";

/** The first byte of a TLS connection; no frame of a peer and no HTTP request begins so. */
export const TLS_HANDSHAKE = 22;

/** How connections are secured. */
export interface PeerTls {
  /** Of this node; it may be renewed at any time. */
  readonly certificate: { readonly credentials: Credentials };
  /** Whether peers may also speak without TLS, while a cluster moves to it. */
  readonly acceptsPlain: boolean;
}

/** How long the same refusal is not told again. **Units**: ms. */
const TELL_AGAIN_MS = 60_000;
const TOLD_MAX = 1_000;

/** Tells news from what was said a moment ago: who is refused tries again every second. */
export function newsFilter(): (what: string) => boolean {
  const toldMs = new Map<string, number>();
  return (what) => {
    const nowMs = performance.now();
    if (nowMs - (toldMs.get(what) ?? Number.NEGATIVE_INFINITY) < TELL_AGAIN_MS) return false;
    if (toldMs.size >= TOLD_MAX) toldMs.clear();
    toldMs.set(what, nowMs);
    return true;
  };
}

/** What `upgradeTLS` takes besides for a connection that was accepted; its types lack it. */
interface AcceptedTls<Data> extends Bun.TLSUpgradeOptions<Data> {
  readonly isServer: true;
  /** Bytes of the handshake that have been read already. */
  readonly initialData: Uint8Array;
}

/**
 * Goes on with an accepted connection over TLS; `bytes` began the handshake. Events come to the
 * handlers of `options` from then on; `socket` itself goes on telling what arrives encrypted.
 */
export function upgrade<Data>(
  socket: Socket<Data>,
  bytes: Uint8Array,
  options: Bun.TLSUpgradeOptions<Data>,
): Socket<Data> {
  const accepted: AcceptedTls<Data> = { ...options, isServer: true, initialData: bytes };
  const [, secured] = socket.upgradeTLS(accepted);
  return secured;
}

const FLAWS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "its certificate has expired",
  CERT_NOT_YET_VALID: "its certificate is not valid yet: compare the clocks",
  INVALID_PURPOSE: "its certificate is for another use: a node's needs serverAuth and clientAuth",
};

/**
 * Why the certificate is not accepted, for people; null where it is. Its name is compared by
 * `whyNotNode`: Bun reports one that differs only where all else is right.
 */
export function flawOf(socket: Socket<unknown>, isDone: boolean, error: unknown): string | null {
  const certificate = socket.getPeerX509Certificate() as X509Certificate | undefined;
  if (certificate === undefined) return "it shows no certificate";
  const code = codeOf(error);
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return null;
  if (isDone && error === null && socket.authorized) return null;
  return FLAWS[code] ?? `its certificate is of an authority that is not trusted (${code})`;
}

/**
 * Why `certificate` does not speak for `node`; null where it does. One that names nodes, such as
 * `node-2`, speaks for these alone; any other for the node whose peer port is at a host that it
 * names.
 */
export function whyNotNode(
  certificate: X509Certificate,
  node: NodeId,
  address: Address,
): string | null {
  const nodes = nodesNamedIn(certificate);
  if (nodes.includes(`node-${node}`)) return null;
  if (nodes.length > 0) return `node ${node} shows the certificate of ${nodes[0]}`;
  const host = parseAddress(address)?.host ?? "";
  const named = isIpAddress(host)
    ? certificate.checkIP(host)
    : certificate.checkHost(host, { subject: "never" });
  const neither = `the certificate of node ${node} names neither node-${node} nor ${host}`;
  return named === undefined ? neither : null;
}

/** As `balsa certs` names them: `node-2`. */
export function nodesNamedIn({ subject, subjectAltName = "" }: X509Certificate): string[] {
  // An empty subject is undefined, whatever its type says.
  const names = [...(subject ?? "").split("\n"), ...subjectAltName.split(", ")];
  return names.flatMap((name) => /^(?:CN=|DNS:)(node-\d+)$/.exec(name)?.[1] ?? []);
}
