/**
 * Prevents client connections from exhausting the process's file descriptors. Bun's server has no
 * connection limit, and `closeIdleConnections` closes only connections that have completed a
 * request.
 */
import { ptr } from "bun:ffi";
import { parseHostAndPort } from "../../base/addresses";
import type { Address } from "../../model/types";
import { type CLibrary, cLibrary } from "../libc";
import { connectionFilesMax, isShortOfFiles, reserveFileDescriptors } from "../open-files";
import type { Listener } from "./listener";

/** How often descriptor usage is checked. */
const CHECK_MS = 100;
/** With no request in progress, a connection that is idle this long sent a partial request. */
const PARTIAL_REQUEST_IDLE_MS = 1_000;
/** Longer than a typical request and than the heartbeat interval of an event stream. */
const ACTIVE_REQUEST_IDLE_MS = 6_000;
/** Longer than the interval at which etcd clients are pinged. */
const ETCD_IDLE_MS = 65_000;

/**
 * Starts closing idle client connections whenever the process is short of file descriptors. Returns
 * a function that stops it.
 */
export function limitConnections(api: Listener, etcd: Listener | null): () => void {
  reserveFileDescriptors();
  const check = () => {
    if (!isShortOfFiles()) return;
    const { server } = api;
    server.closeIdleConnections();
    etcd?.server.closeIdleConnections();
    if (!isShortOfFiles()) return;
    const apiMs = server.pendingRequests === 0 ? PARTIAL_REQUEST_IDLE_MS : ACTIVE_REQUEST_IDLE_MS;
    closeSilentConnections(
      new Map([
        [server.port, apiMs],
        [parsePort(api.address), apiMs],
        ...(etcd === null ? [] : [[parsePort(etcd.address), ETCD_IDLE_MS] as const]),
      ]),
    );
  };
  const timer = setInterval(check, CHECK_MS).unref();
  return () => clearInterval(timer);
}

const parsePort = (address: Address) => parseHostAndPort(address)?.port ?? undefined;

/**
 * Closes connections that have never sent data, or that have been idle for the limit that
 * `silenceMsMax` sets for their port. Only Linux reports the idle time.
 */
function closeSilentConnections(silenceMsMax: ReadonlyMap<number | undefined, number>): void {
  const library = process.platform === "linux" ? cLibrary() : null;
  if (library === null) return;
  // Tries every number, because listing the open descriptors would need a free one.
  for (let descriptor = 0; descriptor < connectionFilesMax; descriptor++) {
    const silenceMs = readIdleMs(descriptor, library);
    if (silenceMs === null || silenceMs < PARTIAL_REQUEST_IDLE_MS) continue;
    const limitMs = silenceMsMax.get(readLocalPort(descriptor, library));
    if (limitMs !== undefined && silenceMs >= limitMs) library.shutdown(descriptor, SHUT_RDWR);
  }
}

const SHUT_RDWR = 2;
const IPPROTO_TCP = 6;
const TCP_INFO = 11;
const TCP_ESTABLISHED = 1;
/** Size and field offsets of Linux's `struct tcp_info`. */
const TCP_INFO_BYTES = 136;
const LAST_DATA_SENT = 44;
const LAST_DATA_RECEIVED = 52;
const BYTES_RECEIVED = 128;

/** Output buffers for the C calls, reused for each connection. */
const info = new DataView(new ArrayBuffer(TCP_INFO_BYTES));
const address = new DataView(new ArrayBuffer(128));
const length = new Uint32Array(1);

/** Returns the idle time, or null if the descriptor is not an established TCP connection. */
function readIdleMs(descriptor: number, { getsockopt }: CLibrary): number | null {
  length[0] = info.byteLength;
  const result = getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, ptr(info), ptr(length));
  if (result !== 0 || info.getUint8(0) !== TCP_ESTABLISHED) return null;
  if (info.getBigUint64(BYTES_RECEIVED, true) === 0n) return Number.POSITIVE_INFINITY;
  return Math.min(info.getUint32(LAST_DATA_SENT, true), info.getUint32(LAST_DATA_RECEIVED, true));
}

/** Returns the local port, which has the same offset in IPv4 and IPv6 socket addresses. */
function readLocalPort(descriptor: number, { getsockname }: CLibrary): number {
  length[0] = address.byteLength;
  return getsockname(descriptor, ptr(address), ptr(length)) === 0 ? address.getUint16(2) : 0;
}
