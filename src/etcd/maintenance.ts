/** etcd's Maintenance service: status, alarms, hashes, snapshots and `MoveLeader`. */
import { utf8Bytes } from "../base/bytes";
import { crc32 } from "../base/crc32";
import { nodeId } from "../model/types";
import type { PublicNodeState } from "../service/service";
import type { Call, Handlers } from "./calls";
import { LOCAL_VIEW } from "./cluster";
import { etcdError, withErrors } from "./errors";
import { toEtcdRevision } from "./mapping";
import type { Draft } from "./protocol/messages";
import { streamSnapshot } from "./snapshot/snapshot-call";

/**
 * The version that a node reports. kube-apiserver requests watch progress from 3.5.13 on, and
 * kubeadm accepts no etcd before 3.5.24.
 */
export const ETCD_VERSION = { server: "3.5.36", cluster: "3.5.0" } as const;

/** Returns the equivalent of etcd's database size, which includes the history. */
export function databaseBytes(node: PublicNodeState): number {
  const { historyBytes, liveBytes } = node.status.storageUsage();
  return liveBytes + historyBytes;
}

/** Whether etcd's NOSPACE alarm applies, because the disk or the memory quota is full. */
export function isOutOfSpace(node: PublicNodeState): boolean {
  const { hasFreeDiskSpace, quota } = node.status.storageUsage();
  return !hasFreeDiskSpace || quota?.state === "full";
}

/** For methods that any account may call, and that need nothing else from the service. */
const AUTHENTICATE = { kind: "ownAccount" } as const;

export const maintenanceHandlers = {
  "/etcdserverpb.Maintenance/Status": (_, call) => status(call),

  /** An alarm clears by itself once there is free space. */
  "/etcdserverpb.Maintenance/Alarm": async ({ action }, call) => {
    await call.send(AUTHENTICATE);
    const { node } = call.service;
    const isRaised = action === "GET" && isOutOfSpace(node);
    const alarm = { memberID: BigInt(node.status.vitals().id), alarm: "NOSPACE" } as const;
    return { header: call.headers.current(), alarms: isRaised ? [alarm] : [] };
  },

  /** Does nothing, because Balsa frees memory continuously. */
  "/etcdserverpb.Maintenance/Defragment": async (_, call) => {
    await call.send({ kind: "defragment" });
    return { header: call.headers.current() };
  },

  "/etcdserverpb.Maintenance/Hash": (_, call) => hash(call),

  "/etcdserverpb.Maintenance/HashKV": async ({ revision }, call) => {
    const current = toEtcdRevision(call.headers.revision);
    if (revision > current) throw etcdError("futureRevision");
    if (revision > 0 && revision < current) throw etcdError("hashInThePast");
    return { ...(await hash(call)), hash_revision: current };
  },

  "/etcdserverpb.Maintenance/Snapshot": (_, call) => streamSnapshot(call),

  "/etcdserverpb.Maintenance/MoveLeader": async ({ targetID }, call) => {
    await withErrors(call.send({ kind: "transferLeadership", to: nodeId(Number(targetID)) }), {
      not_found: "badTransferee",
      membership_conflict: "badTransferee",
    });
    return { header: call.headers.current() };
  },
} satisfies Handlers;

async function status(call: Call): Promise<Draft<"StatusResponse">> {
  await call.send({ kind: "inspect" });
  const { node } = call.service;
  const { id, leaderId, term } = node.status.vitals();
  const { nodes } = await call.send({ kind: "clusterStatus" }, LOCAL_VIEW);
  const own = nodes.find((one) => one.id === id);
  const dbSize = databaseBytes(node);
  return {
    header: call.headers.current(),
    version: ETCD_VERSION.server,
    dbSize,
    // Defragmentation would free nothing.
    dbSizeInUse: dbSize,
    leader: BigInt(leaderId ?? 0),
    raftIndex: own?.commitIndex ?? 0,
    raftAppliedIndex: own?.appliedIndex ?? 0,
    raftTerm: term,
    isLearner: own?.voter === false,
    errors: leaderId === null ? ["etcdserver: no leader"] : [],
  };
}

async function hash(call: Call): Promise<Draft<"HashResponse">> {
  const header = call.headers.current();
  return { header, hash: crc32(utf8Bytes(await call.send({ kind: "hash" }))) };
}
