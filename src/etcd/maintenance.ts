/** What operators ask of a node. */
import type { NodeHandle } from "../actors/node-handle";
import { crc32 } from "../base/crc32";
import { nodeId } from "../model/types";
import type { GuardedNode } from "../service/guarded-node";
import { seesTotals } from "../service/judges";
import { type CallContext, type Calls, timeLeftMs } from "./calls";
import { asEtcd, etcdError, etcdErrorOf } from "./errors";
import { type Headers, toEtcd } from "./mapping";
import type { Draft, Message } from "./protocol/messages";

/**
 * Whose API this is. kube-apiserver asks for progress of watches from 3.5.13 on, and kubeadm takes
 * no etcd before 3.5.24.
 */
export const ETCD_VERSION = { server: "3.5.36", cluster: "3.5.0" } as const;

/** What etcd calls the size of its database: the history counts, too. */
export function databaseBytesOf(node: NodeHandle): number {
  const { historyBytes, liveBytes } = node.holdings();
  return liveBytes + historyBytes;
}

export const maintenanceCalls = (node: GuardedNode, headers: Headers) => {
  const calls = new MaintenanceCalls(node, headers);
  return {
    "/etcdserverpb.Maintenance/Status": () => calls.status(),
    "/etcdserverpb.Maintenance/Alarm": (request) => calls.alarm(request),
    // Memory is given back as it becomes free.
    "/etcdserverpb.Maintenance/Defragment": async () => ({ header: headers.at() }),
    "/etcdserverpb.Maintenance/Hash": () => calls.hash(),
    "/etcdserverpb.Maintenance/HashKV": (request) => calls.hashAt(request),
    "/etcdserverpb.Maintenance/Snapshot": () => {
      throw etcdError("noSnapshot");
    },
    "/etcdserverpb.Maintenance/MoveLeader": (request, context) =>
      calls.moveLeader(request, context),
  } satisfies Calls;
};

class MaintenanceCalls {
  constructor(
    private readonly node: GuardedNode,
    private readonly headers: Headers,
  ) {}

  async status(): Promise<Draft<"StatusResponse">> {
    const refusal = this.node.refusal(seesTotals);
    if (refusal !== null) throw etcdErrorOf(refusal);
    const { id, leaderId, term } = this.node.vitals();
    const { nodes } = await this.node.status(OWN_STATUS_MS);
    const own = nodes.find((one) => one.id === id);
    const dbSize = databaseBytesOf(this.node);
    return {
      header: this.headers.at(),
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

  /** An alarm ends by itself once there is room. */
  async alarm({ action }: Message<"AlarmRequest">): Promise<Draft<"AlarmResponse">> {
    const isFull = !this.node.holdings().hasDiskRoom;
    const alarm = { memberID: BigInt(this.node.vitals().id), alarm: "NOSPACE" } as const;
    return { header: this.headers.at(), alarms: isFull && action === "GET" ? [alarm] : [] };
  }

  async hash(): Promise<Draft<"HashResponse">> {
    return { header: this.headers.at(), hash: await this.#hash() };
  }

  async hashAt({ revision }: Message<"HashKVRequest">): Promise<Draft<"HashKVResponse">> {
    const present = toEtcd(this.headers.revision);
    if (revision > present) throw etcdError("futureRevision");
    if (revision > 0 && revision < present) throw etcdError("hashInThePast");
    return { header: this.headers.at(), hash: await this.#hash(), hash_revision: present };
  }

  async moveLeader(
    { targetID }: Message<"MoveLeaderRequest">,
    context: CallContext,
  ): Promise<Draft<"MoveLeaderResponse">> {
    const to = nodeId(Number(targetID));
    await asEtcd(this.node.transferLeadership(to, timeLeftMs(context)), {
      not_found: "badTransferee",
      membership_conflict: "badTransferee",
    });
    return { header: this.headers.at() };
  }

  /** **Errors**: `forbidden`. */
  #hash(): Promise<number> {
    return asEtcd(Promise.try(() => crc32(Buffer.from(this.node.contentHash()))));
  }
}

/** A node knows its own state without asking others. */
const OWN_STATUS_MS = 1;
