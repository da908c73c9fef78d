/** The cluster membership API. */

import type { Calls } from "../calls/calls";
import { traceCalls } from "../calls/tracing";
import type { CallOptions } from "../http/call";
import { type ApiRequest, jsonRequest } from "../http/requests";
import type { Shape } from "../model/checks";
import type { MemberAnswer, MembersAnswer, RemovedAnswer } from "../model/responses";
import { isMemberAnswer, isMembersAnswer, isRemovedAnswer } from "../model/responses";

export interface AddMemberOptions extends CallOptions {
  /** Keeps the node a learner, which replicates the log but does not vote. */
  readonly learner?: boolean | undefined;
  /**
   * Waits until the node has reached its final role or the call times out. Throws
   * `membership_conflict` if the node is removed meanwhile.
   */
  readonly wait?: boolean | undefined;
}

const PATH = "/v1/cluster/members";

/** Reads and changes cluster membership. Every method can throw a `ClientError`. */
export class Members {
  static {
    traceCalls(
      Members.prototype,
      ["list", "get", "add", "promote", "move", "remove"],
      ({ calls }) => [calls],
      "members.",
    );
  }

  /** @internal */
  constructor(private readonly calls: Calls) {}

  /**
   * Lists all members.
   *
   * @example
   * for (const { id, state } of (await client.members.list()).members) console.log(id, state);
   */
  async list(options: CallOptions = {}): Promise<MembersAnswer> {
    const checked = this.calls.checkedOptions("members.list", options);
    const send = jsonRequest({ path: PATH });
    return (await this.calls.run({ retryPolicy: "read", shape: isMembersAnswer, send }, checked))
      .data;
  }

  /**
   * Returns one member.
   *
   * @example
   * const { state, healthy } = await client.members.get(2);
   */
  async get(id: number, options: CallOptions = {}): Promise<MemberAnswer> {
    const checked = this.calls.checkedOptions("members.get", options);
    const send = jsonRequest({ path: `${PATH}/${id}` });
    return (await this.calls.run({ retryPolicy: "read", shape: isMemberAnswer, send }, checked))
      .data;
  }

  /**
   * Adds a node with the peer address `host:port`. It joins as a learner and is promoted
   * automatically once it has caught up.
   *
   * @example
   * const { state } = await client.members.add(4, "10.0.0.4:9081");
   */
  async add(
    id: number,
    peerAddress: string,
    options: AddMemberOptions = {},
  ): Promise<MemberAnswer> {
    const checked = this.calls.checkedOptions("members.add", options);
    const { learner, wait } = checked;
    const json = { id, peer_address: peerAddress };
    const request = { method: "POST", path: PATH, query: { learner, wait }, json } as const;
    return this.change(isMemberAnswer, request, checked);
  }

  /**
   * Promotes a learner to a voter.
   *
   * @example
   * await client.members.promote(4);
   */
  async promote(id: number, options: CallOptions = {}): Promise<MemberAnswer> {
    const checked = this.calls.checkedOptions("members.promote", options);
    const request = { method: "PUT", path: `${PATH}/${id}`, json: { learner: false } } as const;
    return this.change(isMemberAnswer, request, checked);
  }

  /**
   * Changes the peer address of a member.
   *
   * @example
   * await client.members.move(3, "10.0.0.7:9081");
   */
  async move(id: number, peerAddress: string, options: CallOptions = {}): Promise<MemberAnswer> {
    const checked = this.calls.checkedOptions("members.move", options);
    const json = { peer_address: peerAddress };
    return this.change(isMemberAnswer, { method: "PUT", path: `${PATH}/${id}`, json }, checked);
  }

  /**
   * Removes a member permanently. `force` allows it even if no reachable quorum would remain.
   *
   * @example
   * await client.members.remove(3);
   */
  async remove(
    id: number,
    options: CallOptions & { readonly force?: boolean | undefined } = {},
  ): Promise<RemovedAnswer> {
    const checked = this.calls.checkedOptions("members.remove", options);
    const { force } = checked;
    const request = { method: "DELETE", path: `${PATH}/${id}`, query: { force } } as const;
    return this.change(isRemovedAnswer, request, checked);
  }

  /** Membership changes are not idempotent, so they are not retried after an unknown outcome. */
  private async change<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    const call = { retryPolicy: "once", isLong: true, shape, send: jsonRequest(request) } as const;
    return (await this.calls.run({ ...call, probe: "/readyz" }, options)).data;
  }
}
