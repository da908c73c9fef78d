/** Routes that expose a node's state machines, load and diagnostics. */

import { Elysia } from "elysia";
import { invalidRequest } from "../../../model/errors";
import { TRANSITIONS_ITEMS_DEFAULT } from "../../../model/limits";
import type { Abort } from "../../../model/shares";
import type { ShownBudget } from "../../../model/usage";
import { chartNames, type NodeMonitor } from "../../../observe/node-monitor";
import type { Subscription } from "../../../observe/watchers";
import { withMemoryHolders } from "../../../observe/why/memory-holders";
import type { Credentials, Service } from "../../service/service";
import type { Replies } from "../http/replies";
import { callOptions, requestState, wantsType } from "../http/requests";
import { EVENT_STREAM, EVENTS } from "../http/server-events";
import { eventStream } from "../http/streams";
import { NoQuery } from "../request-schemas";
import { anyProblems, Problem, responseJson } from "../schemas";
import { MemoryHolders } from "./memory-holders";
import {
  ChartAnswer,
  ChartQuery,
  InspectAnswer,
  LiveAnswer,
  TransitionsAnswer,
  TransitionsQuery,
  WhyAnswer,
} from "./schemas";

const STREAMED = `With \`Accept: ${EVENT_STREAM}\`, streams server-sent events`;

const INSPECT = { kind: "inspect" } as const;
const LARGEST_HOLDERS = { kind: "budgets", limit: 3 } as const;

interface StreamContext {
  readonly credentials: Credentials;
  readonly request: Request;
}

export const inspectionRoutes = (monitor: NodeMonitor, service: Service, replies: Replies) => {
  const memoryHolders = new MemoryHolders(service);
  const why = async (credentials: Credentials) => {
    const ofMemory = await memoryHolders.describe(credentials);
    const { budgets } = await service.call(credentials, LARGEST_HOLDERS, callOptions({}));
    return replies.json(whyJson(monitor, ofMemory, budgets));
  };

  // A HEAD response gets no body, because Elysia would read the endless stream to its end.
  const stream = (
    { credentials, request: { method } }: StreamContext,
    subscribe: (onEvents: () => void) => Subscription,
  ) => {
    const whileAllowed = (onRevoked: () => void) =>
      service.whileAllowed(credentials, INSPECT, onRevoked);
    const reserve = (abort: Abort) => service.openStream(credentials, "inspection", abort);
    const body = method === "HEAD" ? null : eventStream(subscribe, whileAllowed, reserve);
    return replies.body(body, EVENTS);
  };

  const transitions = (query: (typeof TransitionsQuery)["static"], context: StreamContext) => {
    const { request } = context;
    const { from = null, limit = TRANSITIONS_ITEMS_DEFAULT, machine = null } = query;
    const filter = { from, machine };
    if (wantsType(request, EVENT_STREAM)) {
      const lastSeq = readLastEventId(request);
      return stream(context, (onEvents) => monitor.followTransitions(filter, lastSeq, onEvents));
    }
    return replies.json(responseJson(TransitionsAnswer, monitor.transitions(filter, limit)));
  };

  return new Elysia({ normalize: false })
    .decorate(requestState)
    .onBeforeHandle(async ({ credentials }) => {
      await service.call(credentials, INSPECT, callOptions({}));
    })
    .get("/v1/inspect", () => replies.json(JSON.stringify(monitor.inspect())), {
      query: NoQuery,
      response: { 200: InspectAnswer, ...anyProblems },
      detail: { summary: "Get the state of all state machines", tags: ["Inspection"] },
    })
    .get(
      "/v1/inspect/transitions",
      ({ credentials, query, request }) => transitions(query, { credentials, request }),
      {
        query: TransitionsQuery,
        response: { 200: TransitionsAnswer, 410: Problem, 429: Problem, ...anyProblems },
        detail: {
          summary: "List or stream state transitions and their reasons",
          description:
            `${STREAMED}: one \`transition\` each, resuming after \`Last-Event-ID\`. \`gap\` ` +
            "reports transitions that were dropped, and `end` gives the reason for closing.",
          tags: ["Inspection"],
        },
      },
    )
    .get(
      "/v1/inspect/live",
      ({ credentials, request }) =>
        wantsType(request, EVENT_STREAM)
          ? stream({ credentials, request }, (onEvents) => monitor.followLive(onEvents))
          : replies.json(JSON.stringify(monitor.live())),
      {
        query: NoQuery,
        response: { 200: LiveAnswer, 429: Problem, ...anyProblems },
        detail: {
          summary: "Get or stream this node's progress and load",
          description: `${STREAMED}: a \`live\` event twice a second.`,
          tags: ["Inspection"],
        },
      },
    )
    .get("/v1/inspect/chart", ({ query }) => replies.json(chartJson(monitor, query.machine)), {
      query: ChartQuery,
      response: { 200: ChartAnswer, 404: Problem, ...anyProblems },
      detail: {
        summary: "Get a machine's statechart, as data and as Mermaid",
        tags: ["Inspection"],
      },
    })
    .get("/v1/why", ({ credentials }) => why(credentials), {
      query: NoQuery,
      response: { 200: WhyAnswer, ...anyProblems },
      detail: { summary: "Explain this node's state", tags: ["Inspection"] },
    });
};

function chartJson(monitor: NodeMonitor, machine = "raft"): string {
  return responseJson(ChartAnswer, { ...monitor.chart(machine), charts: chartNames });
}

/** Returns the sequence number of the last transition that a reconnecting client received. */
function readLastEventId(request: Request): number | null {
  const id = request.headers.get("last-event-id");
  if (id === null || id === "") return null;
  const lastSeq = Number(id);
  if (/^\d+$/.test(id) && Number.isSafeInteger(lastSeq)) return lastSeq;
  throw invalidRequest("Last-Event-ID must be the sequence number of a transition");
}

function whyJson(
  monitor: NodeMonitor,
  memoryHolders: string | null,
  budgets: readonly ShownBudget[],
): string {
  const { id, nowMs, wallMs, why } = monitor.why(budgets);
  const leader = { ...why.leader, ...why.leader.quorum };
  return responseJson(WhyAnswer, {
    ...withMemoryHolders(why, memoryHolders),
    ...(memoryHolders !== null && { memoryHolders }),
    leader,
    node: id,
    monotonicMs: Math.round(nowMs),
    wallMs,
  });
}
