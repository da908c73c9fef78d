/** Who takes part in the cluster. */

import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import type { Shape } from "./checks";
import { type ApiRequest, ask } from "./requests";
import type { MemberAnswer, MembersAnswer, RemovedAnswer } from "./responses";
import { isMemberAnswer, isMembersAnswer, isRemovedAnswer } from "./responses";

export interface AddMemberOptions extends CallOptions {
  /** Stays a learner: gets the log, and has no say. */
  readonly learner?: boolean | undefined;
  /** Answer once it is what it is to become, or when the time is up. */
  readonly wait?: boolean | undefined;
}

const PATH = "/v1/cluster/members";

/** Asks about members and changes them. Every call's **errors**: `ClientError`. */
export class Members {
  /** @internal */
  constructor(private readonly calls: Calls) {}

  async list(options: CallOptions = {}): Promise<MembersAnswer> {
    this.calls.checkOptions("members.list", options);
    const send = ask({ path: PATH });
    return (await this.calls.run({ repetition: "read", shape: isMembersAnswer, send }, options))
      .data;
  }

  async get(id: number, options: CallOptions = {}): Promise<MemberAnswer> {
    this.calls.checkOptions("members.get", options);
    const send = ask({ path: `${PATH}/${id}` });
    return (await this.calls.run({ repetition: "read", shape: isMemberAnswer, send }, options))
      .data;
  }

  /** Adds a node at its `host:port` for peers: a learner, promoted by itself once it keeps up. */
  async add(
    id: number,
    peerAddress: string,
    options: AddMemberOptions = {},
  ): Promise<MemberAnswer> {
    this.calls.checkOptions("members.add", options);
    const { learner, wait } = options;
    const json = { id, peer_address: peerAddress };
    const request = { method: "POST", path: PATH, query: { learner, wait }, json } as const;
    return this.change(isMemberAnswer, request, options);
  }

  /** Makes a voter of a learner that stays one otherwise. */
  async promote(id: number, options: CallOptions = {}): Promise<MemberAnswer> {
    this.calls.checkOptions("members.promote", options);
    const request = { method: "PUT", path: `${PATH}/${id}`, json: { learner: false } } as const;
    return this.change(isMemberAnswer, request, options);
  }

  /** Has the others dial a member elsewhere. */
  async move(id: number, peerAddress: string, options: CallOptions = {}): Promise<MemberAnswer> {
    this.calls.checkOptions("members.move", options);
    const json = { peer_address: peerAddress };
    return this.change(isMemberAnswer, { method: "PUT", path: `${PATH}/${id}`, json }, options);
  }

  /** Removes a member for good; `force`: even if those who are left are no reachable majority. */
  async remove(
    id: number,
    options: CallOptions & { readonly force?: boolean | undefined } = {},
  ): Promise<RemovedAnswer> {
    this.calls.checkOptions("members.remove", options);
    const { force } = options;
    const request = { method: "DELETE", path: `${PATH}/${id}`, query: { force } } as const;
    return this.change(isRemovedAnswer, request, options);
  }

  /** A change of the cluster: whoever asks twice might change it twice. */
  private async change<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    const call = { repetition: "once", isLong: true, shape, send: ask(request) } as const;
    return (await this.calls.run({ ...call, probe: "/readyz" }, options)).data;
  }
}
