/** Changes of membership for every front end: what is wanted, and the member as it stands then. */
import type { MemberStatus, Members, NodeHandle } from "../actors/node-handle";
import { readReachableAddress } from "../base/addresses";
import { invalidRequest, membershipConflict, notFound } from "../model/errors";
import type { Address, LogIndex, NodeId } from "../model/types";

/** What may be changed of a member: one of the two. */
export interface MemberUpdate {
  readonly peerAddress?: string | undefined;
  readonly learner?: boolean | undefined;
}

/** Enough for what a node knows without asking others. */
const LOCAL_VIEW_TIMEOUT_MS = 1;

/** Every method's **Errors**: `RequestError`, with a true outcome. */
export class MemberService {
  constructor(
    private readonly node: NodeHandle,
    /** A monotonic clock in ms. */
    private readonly nowMs: () => number,
  ) {}

  async get(id: NodeId, timeoutMs: number): Promise<MemberStatus> {
    return memberOf(await this.node.members(timeoutMs), id);
  }

  /**
   * Adds a learner, which is promoted once it keeps up unless it `stays` one. `waits` for that as
   * long as there is time; `isSettled` says whether it has come to it.
   */
  async add(
    member: { readonly id: NodeId; readonly peerAddress: string; readonly stays: boolean },
    { timeoutMs, waits }: { readonly timeoutMs: number; readonly waits: boolean },
  ): Promise<{ readonly member: MemberStatus; readonly isSettled: boolean }> {
    const { id, stays } = member;
    const peerAddress = readPeerAddress(member.peerAddress);
    const timeLeftMs = this.timer(timeoutMs);
    const change = { kind: "add", id, peerAddress, stays } as const;
    const { index } = await this.node.changeMembers(change, timeLeftMs());
    // It is done: what fails from here on must not tell otherwise.
    const isSettled = waits && (await this.node.memberSettled(id, timeLeftMs()).catch(() => false));
    const added: MemberStatus = {
      id,
      peerAddress,
      apiAddress: null,
      etcdUrl: null,
      state: "joining",
      stays,
      healthy: false,
      lastLogIndex: null,
    };
    return { member: await this.memberAfter(index, added, timeLeftMs()), isSettled };
  }

  /**
   * Moves or promotes a member. Both at once are refused, because they would be two entries, and a
   * failure of the second would have no honest outcome.
   */
  async update(id: NodeId, update: MemberUpdate, timeoutMs: number): Promise<MemberStatus> {
    const { learner, peerAddress: address } = update;
    if ((address === undefined) === (learner === undefined)) {
      throw invalidRequest("one change at a time: the body has either peer_address or learner");
    }
    const peerAddress = address === undefined ? null : readPeerAddress(address);
    const timeLeftMs = this.timer(timeoutMs);
    const before = memberOf(await this.node.members(LOCAL_VIEW_TIMEOUT_MS), id);
    if (learner) {
      assertStaysLearner(before);
      return before;
    }
    const { index } = await this.node.changeMembers(
      peerAddress === null ? { kind: "promote", id } : { kind: "move", id, peerAddress },
      timeLeftMs(),
    );
    const changed: MemberStatus =
      peerAddress === null ? { ...before, state: "voter" } : { ...before, peerAddress };
    return this.memberAfter(index, changed, timeLeftMs());
  }

  /**
   * The member after the change at `index`, as this node knows it; `expected` where its own log
   * does not reach that far yet, or the caller may not ask any more.
   */
  private async memberAfter(
    index: LogIndex,
    expected: MemberStatus,
    timeoutMs: number,
  ): Promise<MemberStatus> {
    const view = await this.node.members(timeoutMs).catch(() => null);
    const known = view?.members.find(({ id }) => id === expected.id);
    return view !== null && view.index >= index && known ? known : expected;
  }

  /** What is left of the time from now on: at least 1 ms, to answer what was done. */
  private timer(timeoutMs: number): () => number {
    const endsAtMs = this.nowMs() + timeoutMs;
    return () => Math.max(1, endsAtMs - this.nowMs());
  }
}

function readPeerAddress(text: string): Address {
  const read = readReachableAddress(text);
  if (typeof read !== "string") return read.address;
  throw invalidRequest(`peer_address ${JSON.stringify(text)} ${read}`);
}

function memberOf({ members, removed }: Members, id: NodeId): MemberStatus {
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
      : "was added to be promoted once it keeps up";
  const remedy = "remove it and add a new node with learner=true";
  throw membershipConflict(`node ${id} ${reason}: ${remedy}`);
}
