/** A program whose callers take and release locks, each with a new lease. */
import { randomInt } from "node:crypto";
import { type ClientHttp2Session, connect } from "node:http2";
import { encode } from "../fleet/grpc-channel";
import { median } from "../statistics";
import { type LoadReport, loadBalsa, readChoice, serveLoads, startStopwatch } from "./protocol";

export interface LockLoad {
  readonly callers: number;
  /** Whether all callers request the same lock. */
  readonly isContended: boolean;
  /** The load stops at whichever of these limits it reaches first. */
  readonly seconds?: number;
  readonly count?: number;
}

type Lock = (name: string, work: () => void) => Promise<void>;

/** etcd's leases are not renewed, so they must outlast every wait. */
const ETCD_TTL_SECONDS = 600;

/** Makes a unary gRPC call whose request is shorter than 256 bytes. */
function call(session: ClientHttp2Session, path: string, request: Buffer): Promise<void> {
  const headers = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
  return new Promise((resolve, reject) => {
    let hasResponse = false;
    session
      .request({ ...headers, ":path": path })
      .on("data", () => {
        hasResponse = true;
      })
      .on("end", () => (hasResponse ? resolve() : reject(new Error(`${path} failed`))))
      .on("error", reject)
      .end(Buffer.from([0, 0, 0, 0, request.length, ...request]));
  });
}

/** Calls the Lock service, because the lock of `etcd3` does not wait. */
function etcdLock(url: string): Lock {
  const session = connect(url);
  return async (name, work) => {
    const lease = randomInt(1, 2 ** 48);
    await call(
      session,
      "/etcdserverpb.Lease/LeaseGrant",
      encode({ 1: ETCD_TTL_SECONDS, 2: lease }),
    );
    await call(session, "/v3lockpb.Lock/Lock", encode({ 1: name, 2: lease }));
    work();
    await call(session, "/etcdserverpb.Lease/LeaseRevoke", encode({ 1: lease }));
  };
}

const choice = readChoice();
/** The callers keep their clients between loads. */
const locks: Lock[] = [];

async function connectCaller(index: number): Promise<Lock> {
  const url = choice.urls[index % choice.urls.length] ?? "";
  if (choice.library !== "balsa") return etcdLock(url);
  const client = (await loadBalsa(choice.root, [url]))();
  return (name, work) => client.lock(name, work);
}

async function run(load: LockLoad): Promise<LoadReport> {
  const { callers, count = Infinity, isContended, seconds = Infinity } = load;
  while (locks.length < callers) locks.push(await connectCaller(locks.length));
  const [stop, deadlineMs] = [startStopwatch(), performance.now() + seconds * 1_000];
  const waitsMs: number[] = [];
  let started = 0;
  const runCaller = async (lock: Lock, index: number): Promise<void> => {
    const name = isContended ? "contended" : `free-${index}`;
    while (started < count && performance.now() < deadlineMs) {
      started++;
      const startMs = performance.now();
      await lock(name, () => void waitsMs.push(performance.now() - startMs));
    }
  };
  await Promise.all(locks.slice(0, callers).map(runCaller));
  const operations = waitsMs.length;
  return { operations, errors: 0, metrics: { ...stop(operations), p50Ms: median(waitsMs) } };
}

await serveLoads(run);
