/** Changes of membership and leadership. */
import { readReachableAddress } from "../../../base/addresses";
import { expandBarePort } from "../../../base/bare-port";
import type { MemberStatus, Members } from "../../../model/cluster-status";
import { invalidRequest, membershipConflict, notFound, RequestError } from "../../../model/errors";
import type { Address, LogIndex, NodeId } from "../../../model/types";
import type { Caller, Handlers } from "../caller";

/** A timeout too short to query other nodes, so the response uses only local state. */
const LOCAL_VIEW_TIMEOUT_MS = 1;
const MEMBERS = { kind: "members" } as const;

export const memberHandlers: Handlers<"member" | "addMember" | "updateMember"> = {
  member: async (caller, { id }, timeoutMs) => findMember(await caller.run(MEMBERS, timeoutMs), id),

  async addMember(caller, request, timeoutMs) {
    const { id, stays, waits } = request;
    const peerAddress = readPeerAddress(request.peerAddress);
    const timeLeftMs = countdown(caller, timeoutMs);
    const change = { kind: "add", id, peerAddress, stays } as const;
    const { index } = await caller.run({ kind: "changeMembers", change }, timeLeftMs());
    // The member is added, so from here on only its removal may fail the request.
    const isSettled = waits && (await awaitMember(caller, id, index, timeLeftMs()));
    const added: MemberStatus = {
      id,
      peerAddress,
      apiAddress: null,
      etcdUrl: null,
      state: "joining",
      stays,
      healthy: false,
      lastLogIndex: null,
      version: null,
    };
    return { member: await memberAfter(caller, index, added, timeLeftMs()), isSettled };
  },

  /** Accepts one change only, because two would need two log entries and could half succeed. */
  async updateMember(caller, { id, learner, peerAddress: address }, timeoutMs) {
    if ((address === undefined) === (learner === undefined)) {
      throw invalidRequest("the body must have either peer_address or learner, not both");
    }
    const peerAddress = address === undefined ? null : readPeerAddress(address);
    const timeLeftMs = countdown(caller, timeoutMs);
    const before = findMember(await caller.run(MEMBERS, LOCAL_VIEW_TIMEOUT_MS), id);
    if (learner) {
      assertStaysLearner(before);
      return before;
    }
    const { index } = await caller.run(
      {
        kind: "changeMembers",
        change: peerAddress === null ? { kind: "promote", id } : { kind: "move", id, peerAddress },
      },
      timeLeftMs(),
    );
    const changed: MemberStatus =
      peerAddress === null ? { ...before, state: "voter" } : { ...before, peerAddress };
    return memberAfter(caller, index, changed, timeLeftMs());
  },
};

/** Returns whether the member has joined in time. Throws only if it was removed. */
async function awaitMember(
  caller: Caller,
  id: NodeId,
  addedAt: LogIndex,
  timeoutMs: number,
): Promise<boolean> {
  try {
    return await caller.run({ kind: "awaitMember", id, addedAt }, timeoutMs);
  } catch (error) {
    if (error instanceof RequestError && error.code === "membership_conflict") throw error;
    return false;
  }
}

/**
 * The member after the change at `index`. Returns `expected` if this node's log does not reach that
 * far yet, or if the caller has lost its account.
 */
async function memberAfter(
  caller: Caller,
  index: LogIndex,
  expected: MemberStatus,
  timeoutMs: number,
): Promise<MemberStatus> {
  const view = await caller.run(MEMBERS, timeoutMs).catch(() => null);
  const known = view?.members.find(({ id }) => id === expected.id);
  return view !== null && view.index >= index && known ? known : expected;
}

/** The remaining time is at least 1 ms, so that a completed change can still be reported. */
function countdown({ environment: { clock } }: Caller, timeoutMs: number): () => number {
  const deadlineMs = clock.nowMs() + timeoutMs;
  return () => Math.max(1, deadlineMs - clock.nowMs());
}

function readPeerAddress(text: string): Address {
  const read = readReachableAddress(expandBarePort(text));
  if (typeof read !== "string") return read.address;
  throw invalidRequest(`peer_address ${JSON.stringify(text)} ${read}`);
}

function findMember({ members, removed }: Members, id: NodeId): MemberStatus {
  const member = members.find((other) => other.id === id);
  if (member) return member;
  throw notFound(`node ${id} ${removed.includes(id) ? "was removed" : "is not a member"}`);
}

/** A member cannot become a learner; it can only be confirmed as one that stays a learner. */
function assertStaysLearner({ id, state, stays }: MemberStatus): void {
  if (stays) return;
  const reason =
    state === "voter"
      ? "is a voter, and a voter cannot be demoted"
      : "will be promoted automatically once it has caught up";
  const remedy = "remove it and add a new node with learner=true";
  throw membershipConflict(`node ${id} ${reason}: ${remedy}`);
}
