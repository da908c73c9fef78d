import { defaultLimits, type NodeLimits } from "../../src/actors/limits";
import { PeerRequests } from "../../src/actors/requests/peer-requests";
import { RequestTimings } from "../../src/actors/requests/request-timings";
import { Deadlines } from "../../src/actors/runtime/deadlines";
import type { LogFacts } from "../../src/actors/runtime/logger";
import { decodePeerMessage } from "../../src/codec/messages";
import { RequestError } from "../../src/model/errors";
import type { PeerRequest, PeerResponse } from "../../src/model/messages";
import { type NodeId, nodeId, startId } from "../../src/model/types";
import { FakeClock } from "../support/fake-clock";

export const LEADER = nodeId(2);
export const OTHER = nodeId(3);

/** A request sent to a peer. */
interface SentRequest {
  readonly to: NodeId;
  readonly id: number;
  readonly request: PeerRequest;
}

/** The environment of a request queue: a clock, links, and a route that the test controls. */
export function waitingWorld(limits: Partial<NodeLimits> = {}) {
  const clock = new FakeClock();
  const deadlines = new Deadlines(clock);
  const sentRequests: SentRequest[] = [];
  const logged: LogFacts[] = [];
  const world = {
    logged,
    timings: new RequestTimings(clock, (_, message, facts) => logged.push({ message, ...facts })),
    clock,
    deadlines,
    limits: { ...defaultLimits, ...limits },
    sentRequests,
    route: null as "here" | NodeId | null,
    isLinkOpen: true,
    hasInbound: false,
    requests: new PeerRequests(startId(1), {
      clock,
      deadlines,
      limits: defaultLimits,
      transport: {
        links: () => [{ peer: LEADER, hasInbound: world.hasInbound }],
        send(to, message) {
          const decoded = decodePeerMessage(message);
          if (!world.isLinkOpen || decoded.kind !== "request") return false;
          sentRequests.push({ to, id: decoded.id, request: decoded.request });
          return true;
        },
      },
    }),
    /** Responds to the last request. */
    response(answer: PeerResponse): void {
      const last = sentRequests.at(-1);
      if (last) world.requests.onResponse(last.to, last.id, answer);
    },
  };
  const parts = {
    clock,
    deadlines,
    limits: world.limits,
    requests: world.requests,
    timings: world.timings,
    route: () => world.route,
    describeNoLeader: () => "2 voters needed, 1 reachable",
  };
  return { world, parts };
}

/** Summarizes a result or error as a short string. */
export const describeResult = <Result>(end: Result | RequestError): Result | string =>
  end instanceof RequestError ? `${end.code}, ${end.facts.outcome}` : end;
