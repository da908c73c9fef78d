/**
 * Keeps clients from using up the open files of the process with connections. Bun's server has no
 * limit of its own, and closes on request only those on which it has answered before.
 */
import { ptr } from "bun:ffi";
import { parseHostAndPort } from "../base/addresses";
import type { Address } from "../model/types";
import { type CLibrary, cLibrary } from "../platform/libc";
import { connectionFilesMax, isShortOfFiles, keepFilesBack } from "../platform/open-files";
import type { Listener } from "./listener";

/** How often open files are counted. **Units**: ms. */
const CHECK_MS = 100;
/** While no request is under way, whoever is silent for so long has sent half of one. Units: ms. */
const HALF_SENT_MS = 1_000;
/** Longer than a request usually takes, and than a stream of events is quiet. **Units**: ms. */
const UNDER_WAY_MS = 6_000;
/** Longer than etcd's clients are silent, which are asked for a sign of life. **Units**: ms. */
const ETCD_MS = 65_000;

/** Closes connections of clients from now on whenever the process is short of open files. */
export function limitConnections(api: Listener, etcd: Listener | null): void {
  keepFilesBack();
  const check = () => {
    if (!isShortOfFiles()) return;
    const { server } = api;
    server.closeIdleConnections();
    etcd?.server.closeIdleConnections();
    if (!isShortOfFiles()) return;
    const apiMs = server.pendingRequests === 0 ? HALF_SENT_MS : UNDER_WAY_MS;
    closeSilentConnections(
      new Map([
        [server.port, apiMs],
        [portIn(api.address), apiMs],
        ...(etcd === null ? [] : [[portIn(etcd.address), ETCD_MS] as const]),
      ]),
    );
  };
  setInterval(check, CHECK_MS).unref();
}

const portIn = (address: Address) => parseHostAndPort(address)?.port ?? undefined;

/**
 * Closes every connection on which nothing was ever received, or nothing was said for as long as
 * `silenceMsMax` has for its port. Only Linux tells how long that is.
 */
function closeSilentConnections(silenceMsMax: ReadonlyMap<number | undefined, number>): void {
  const library = process.platform === "linux" ? cLibrary() : null;
  if (library === null) return;
  // Not by a list of those that are open: that is a file to be opened itself.
  for (let descriptor = 0; descriptor < connectionFilesMax; descriptor++) {
    const silenceMs = silenceOf(descriptor, library);
    if (silenceMs === null || silenceMs < HALF_SENT_MS) continue;
    const mostMs = silenceMsMax.get(portOf(descriptor, library));
    if (mostMs !== undefined && silenceMs >= mostMs) library.shutdown(descriptor, SHUT_RDWR);
  }
}

const SHUT_RDWR = 2;
const IPPROTO_TCP = 6;
const TCP_INFO = 11;
const TCP_ESTABLISHED = 1;
/** Where Linux's `struct tcp_info` has what is read here. **Units**: bytes. */
const TCP_INFO_BYTES = 136;
const LAST_DATA_SENT = 44;
const LAST_DATA_RECEIVED = 52;
const BYTES_RECEIVED = 128;

/** What the C library writes to, used again for each connection. */
const info = new DataView(new ArrayBuffer(TCP_INFO_BYTES));
const address = new DataView(new ArrayBuffer(128));
const length = new Uint32Array(1);

/** **Units**: ms; null for what is no TCP connection. */
function silenceOf(descriptor: number, { getsockopt }: CLibrary): number | null {
  length[0] = info.byteLength;
  const result = getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, ptr(info), ptr(length));
  if (result !== 0 || info.getUint8(0) !== TCP_ESTABLISHED) return null;
  if (info.getBigUint64(BYTES_RECEIVED, true) === 0n) return Number.POSITIVE_INFINITY;
  return Math.min(info.getUint32(LAST_DATA_SENT, true), info.getUint32(LAST_DATA_RECEIVED, true));
}

/** The port of this end of a connection, which an IPv4 and an IPv6 address have at one place. */
function portOf(descriptor: number, { getsockname }: CLibrary): number {
  length[0] = address.byteLength;
  return getsockname(descriptor, ptr(address), ptr(length)) === 0 ? address.getUint16(2) : 0;
}
