/** Who takes part. */
import type { MemberStatus, NodeHandle } from "../actors/node-handle";
import { readReachableAddress } from "../base/addresses";
import { type NodeId, nodeId } from "../model/types";
import type { KeyService } from "../service/keys";
import type { MemberService } from "../service/members";
import { type CallContext, type Calls, timeLeftMs } from "./calls";
import { asEtcd, etcdError } from "./errors";
import { type Headers, NO_KEYS } from "./mapping";
import type { Draft, Message } from "./protocol/messages";

interface Parts {
  readonly node: NodeHandle;
  readonly members: MemberService;
  readonly keys: KeyService;
  readonly headers: Headers;
}

export const clusterCalls = (parts: Parts) => {
  const calls = new ClusterCalls(parts);
  return {
    "/etcdserverpb.Cluster/MemberList": (request, context) => calls.list(request, context),
    "/etcdserverpb.Cluster/MemberAdd": (request, context) => calls.add(request, context),
    "/etcdserverpb.Cluster/MemberRemove": (request, context) => calls.remove(request, context),
    "/etcdserverpb.Cluster/MemberUpdate": (request, context) => calls.update(request, context),
    "/etcdserverpb.Cluster/MemberPromote": (request, context) => calls.promote(request, context),
  } satisfies Calls;
};

/** What this node knows of the others without asking them. Units: ms. */
const LOCAL_VIEW_MS = 1;

class ClusterCalls {
  constructor(private readonly parts: Parts) {}

  async list(
    { linearizable }: Message<"MemberListRequest">,
    context: CallContext,
  ): Promise<Draft<"MemberListResponse">> {
    if (linearizable) await this.#confirmLeader(context);
    return this.#answer();
  }

  /** With the next id that is free. A node that is no learner is promoted once it keeps up. */
  async add(
    { isLearner, peerURLs }: Message<"MemberAddRequest">,
    context: CallContext,
  ): Promise<Draft<"MemberAddResponse">> {
    const peerAddress = addressIn(peerURLs);
    const { members, removed } = await this.parts.node.members(LOCAL_VIEW_MS);
    // kubeadm goes on where it finds that the member it adds is there.
    if (members.some((member) => member.peerAddress === peerAddress)) {
      throw etcdError("peerUrlExists");
    }
    const id = nodeId(Math.max(...members.map((member) => member.id), ...removed, 0) + 1);
    const options = { timeoutMs: timeLeftMs(context), waits: false };
    const added = this.parts.members.add({ id, peerAddress, stays: isLearner }, options);
    const { member } = await asEtcd(added);
    return { ...(await this.#answer()), member: { ...memberOf(member), isLearner } };
  }

  remove({ ID }: Message<"MemberRemoveRequest">, context: CallContext) {
    const change = { kind: "remove", id: idOf(ID), force: false } as const;
    return this.#after(this.parts.node.changeMembers(change, timeLeftMs(context)));
  }

  update({ ID, peerURLs }: Message<"MemberUpdateRequest">, context: CallContext) {
    const update = { peerAddress: addressIn(peerURLs) };
    return this.#after(this.parts.members.update(idOf(ID), update, timeLeftMs(context)));
  }

  async promote({ ID }: Message<"MemberPromoteRequest">, context: CallContext) {
    const timeoutMs = timeLeftMs(context);
    const { state } = await asEtcd(this.parts.members.get(idOf(ID), LOCAL_VIEW_MS));
    if (state === "voter") throw etcdError("notALearner");
    const promoted = this.parts.members.update(idOf(ID), { learner: false }, timeoutMs);
    return this.#after(asEtcd(promoted, { membership_conflict: "learnerNotReady" }));
  }

  async #after(change: Promise<unknown>): Promise<Draft<"MemberListResponse">> {
    await asEtcd(change);
    return this.#answer();
  }

  async #answer(): Promise<Draft<"MemberListResponse">> {
    const { members } = await this.parts.node.members(LOCAL_VIEW_MS);
    return { header: this.parts.headers.withoutRevision(), members: members.map(memberOf) };
  }

  /** **Errors**: `noLeader`, `timeout`. */
  async #confirmLeader(context: CallContext): Promise<void> {
    const options = { limit: 0, keysOnly: true, consistency: "linearizable" } as const;
    await asEtcd(this.parts.keys.within(NO_KEYS, { ...options, timeoutMs: timeLeftMs(context) }));
  }
}

/** One that was never met has no name: clients pass over it. */
const memberOf = ({ etcdUrl, id, peerAddress, state }: MemberStatus): Draft<"Member"> => ({
  ID: BigInt(id),
  name: state === "joining" ? "" : `node-${id}`,
  peerURLs: [`http://${peerAddress}`],
  clientURLs: etcdUrl === null ? [] : [etcdUrl],
  isLearner: state !== "voter",
});

/** **Errors**: `memberNotFound`. */
function idOf(id: bigint): NodeId {
  if (id < 1n || id > BigInt(Number.MAX_SAFE_INTEGER)) throw etcdError("memberNotFound");
  return nodeId(Number(id));
}

/** A member has one address here. **Errors**: `invalidUrls`. */
function addressIn(urls: readonly string[]): string {
  const [url = "", ...others] = urls;
  const address = url.replace(/^https?:\/\//, "").replace(/\/$/, "");
  const isReachable = typeof readReachableAddress(address) !== "string";
  if (others.length > 0 || !isReachable) throw etcdError("invalidUrls");
  return address;
}
