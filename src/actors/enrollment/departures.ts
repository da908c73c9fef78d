/**
 * Keeps the majority while a cluster of more than three members shrinks. A named voter asks the
 * leader before it stops. If the voters that stay would not be a majority, the leader first demotes
 * absent voters to learners. Like any learner, they are promoted again if they return.
 */
import { isConfigurationPending, isVoter, majority } from "../../machines/raft/context";
import { RequestError } from "../../model/errors";
import type { Hello, PeerResponse } from "../../model/messages";
import { membersOf, type NodeId } from "../../model/types";
import type { Clock } from "../clock";
import type { Logger } from "../logger";
import type { ClusterView } from "../members/cluster-view";
import type { MemberChanges } from "../members/member-changes";
import type { Module } from "../module";
import type { RaftHost } from "../raft-host";
import type { PeerRequests } from "../requests/peer-requests";
import type { Roster } from "./roster";

/** No voter is demoted below this number, so that a write is still stored on two disks. */
const VOTERS_MIN = 3;
/** How long a stopping node waits for the leader's consent, and how often it asks. */
const CONSENT_TIMEOUT_MS = 2_000;
const ASK_AGAIN_MS = 50;

export interface DeparturesOptions {
  readonly id: NodeId;
  readonly isNamed: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly changes: Pick<MemberChanges, "inFlight" | "submit">;
  readonly host: Pick<RaftHost, "configuration" | "context" | "isServing" | "route" | "step">;
  readonly requests: Pick<PeerRequests, "send">;
  readonly roster: Pick<Roster, "supportsNames">;
  readonly view: Pick<ClusterView, "isConnected" | "isHealthy">;
}

export class Departures implements Module {
  /** Members that may stop, but whose links can still be open. */
  readonly #leaving = new Set<NodeId>();

  constructor(private readonly options: DeparturesOptions) {}

  onPeerHello({ nodeId }: Hello): void {
    this.#leaving.delete(nodeId);
  }

  /** Calls back when this node can stop without costing the majority, or after a timeout. */
  announce(done: () => void): void {
    const { clock, host, isNamed, requests, roster } = this.options;
    const dueMs = clock.nowMs() + CONSENT_TIMEOUT_MS;
    const end = (response: PeerResponse | null) => {
      if (response?.type === "departure" && response.mayStop) done();
      else if (clock.nowMs() >= dueMs) done();
      else clock.setTimeout(ask, ASK_AGAIN_MS);
    };
    const ask = () => {
      const { route } = host;
      // Another stopping node may have passed its leadership to this one.
      if (host.isServing) host.step({ type: "transfer.requested", to: null });
      const options = { timeoutMs: Math.max(1, dueMs - clock.nowMs()), end };
      if (typeof route !== "number" || !requests.send(route, { type: "depart" }, options))
        end(null);
    };
    const isLarge = membersOf(host.configuration).length > VOTERS_MIN;
    if (isNamed && isLarge && roster.supportsNames) ask();
    else done();
  }

  /** Called on the leader. Returns whether the member may stop now; if not, it asks again. */
  consent(id: NodeId): boolean {
    const { changes, host } = this.options;
    if (!host.isServing || isConfigurationPending(host.context)) return false;
    const { learners, voters } = host.configuration;
    const staying = voters.filter((voter) => voter.id !== id && this.#isPresent(voter.id)).length;
    if (isVoter(host.context, id) && staying < majority(voters.length)) {
      const absent = voters.findLast((voter) => voter.id !== id && !this.#isPresent(voter.id));
      if (absent !== undefined && voters.length > VOTERS_MIN && staying >= majority(VOTERS_MIN)) {
        if (changes.inFlight === 0) this.#demote(absent.id, id);
        return false;
      }
      // A learner that is about to be promoted can take the place of an absent voter.
      if (learners.some((learner) => !learner.stays && this.#isPresent(learner.id))) return false;
    }
    this.#leaving.add(id);
    return true;
  }

  #isPresent(id: NodeId): boolean {
    const { id: own, view } = this.options;
    return id === own || (view.isConnected(id) && view.isHealthy(id) && !this.#leaving.has(id));
  }

  #demote(id: NodeId, stopping: NodeId): void {
    const { changes, logger } = this.options;
    changes.submit({
      change: { kind: "demote", id },
      origin: "leader",
      timeoutMs: CONSENT_TIMEOUT_MS,
      settle: (result) => {
        if (result instanceof RequestError) return;
        logger("warn", `node ${id} is absent and no longer votes, so node ${stopping} can stop`);
      },
    });
  }
}
