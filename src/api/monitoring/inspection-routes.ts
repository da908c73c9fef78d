/** What a node's machines do, its load, and the reasons for its state. */
import { Elysia } from "elysia";
import { invalidRequest } from "../../model/errors";
import { TRANSITIONS_ITEMS_DEFAULT } from "../../model/limits";
import { chartNames, type Observatory } from "../../observe/observatory";
import type { Subscription } from "../../observe/watchers";
import type { Credentials, Service } from "../../service/service";
import type { Replies } from "../http/replies";
import { callOptions, requestState, wantsType } from "../http/requests";
import { EVENT_STREAM, EVENTS } from "../http/server-events";
import { eventStream } from "../http/streams";
import { NoQuery } from "../request-schemas";
import { answerJson, anyProblems, Problem } from "../schemas";
import {
  ChartAnswer,
  ChartQuery,
  InspectAnswer,
  LiveAnswer,
  TransitionsAnswer,
  TransitionsQuery,
  WhyAnswer,
} from "./schemas";

const STREAMED = `With \`Accept: ${EVENT_STREAM}\` it is a stream of server-sent events`;

const INSPECT = { kind: "inspect" } as const;

interface Asked {
  readonly credentials: Credentials;
  readonly request: Request;
}

export const inspectionRoutes = (observatory: Observatory, service: Service, replies: Replies) => {
  // Elysia reads the body of an answer to HEAD to its end, which a stream does not have.
  const stream = (
    { credentials, request: { method } }: Asked,
    subscribe: (onNews: () => void) => Subscription,
  ) => {
    const whileAllowed = (end: () => void) => service.whileAllowed(credentials, INSPECT, end);
    const body = method === "HEAD" ? null : eventStream(subscribe, whileAllowed);
    return replies.body(body, EVENTS);
  };

  const transitions = (query: (typeof TransitionsQuery)["static"], asked: Asked) => {
    const { request } = asked;
    const { from = null, limit = TRANSITIONS_ITEMS_DEFAULT, machine = null } = query;
    const wanted = { from, machine };
    if (wantsType(request, EVENT_STREAM)) {
      const heard = heardLast(request);
      return stream(asked, (onNews) => observatory.followTransitions(wanted, heard, onNews));
    }
    return replies.json(answerJson(TransitionsAnswer, observatory.transitions(wanted, limit)));
  };

  return new Elysia({ normalize: false })
    .decorate(requestState)
    .onBeforeHandle(async ({ credentials }) => {
      await service.call(credentials, INSPECT, callOptions({}));
    })
    .get("/v1/inspect", () => replies.json(JSON.stringify(observatory.inspect())), {
      query: NoQuery,
      response: { 200: InspectAnswer, ...anyProblems },
      detail: { summary: "Every machine of this node, and its state", tags: ["Inspection"] },
    })
    .get(
      "/v1/inspect/transitions",
      ({ credentials, query, request }) => transitions(query, { credentials, request }),
      {
        query: TransitionsQuery,
        response: { 200: TransitionsAnswer, 410: Problem, 429: Problem, ...anyProblems },
        detail: {
          summary: "What the machines did, and why",
          description:
            `${STREAMED}, \`transition\` each, which resumes behind \`Last-Event-ID\`; \`gap\` ` +
            "tells of what is not kept any more, `end` why the node ends the stream.",
          tags: ["Inspection"],
        },
      },
    )
    .get(
      "/v1/inspect/live",
      ({ credentials, request }) =>
        wantsType(request, EVENT_STREAM)
          ? stream({ credentials, request }, (onNews) => observatory.followLive(onNews))
          : replies.json(JSON.stringify(observatory.live())),
      {
        query: NoQuery,
        response: { 200: LiveAnswer, 429: Problem, ...anyProblems },
        detail: {
          summary: "Where this node stands, and how fast it goes",
          description: `${STREAMED}, \`live\` twice a second.`,
          tags: ["Inspection"],
        },
      },
    )
    .get("/v1/inspect/chart", ({ query }) => replies.json(chartJson(observatory, query.machine)), {
      query: ChartQuery,
      response: { 200: ChartAnswer, 404: Problem, ...anyProblems },
      detail: {
        summary: "A machine's chart: its states and transitions, and as Mermaid",
        tags: ["Inspection"],
      },
    })
    .get("/v1/why", () => replies.json(whyJson(observatory)), {
      query: NoQuery,
      response: { 200: WhyAnswer, ...anyProblems },
      detail: { summary: "Why this node is as it is", tags: ["Inspection"] },
    });
};

function chartJson(observatory: Observatory, machine = "raft"): string {
  return answerJson(ChartAnswer, { ...observatory.chart(machine), charts: chartNames });
}

/** The last transition that a client received before its stream broke. */
function heardLast(request: Request): number | null {
  const id = request.headers.get("last-event-id");
  if (id === null || id === "") return null;
  const heard = Number(id);
  if (/^\d+$/.test(id) && Number.isSafeInteger(heard)) return heard;
  throw invalidRequest("Last-Event-ID must be the number of a transition");
}

function whyJson(observatory: Observatory): string {
  const { id, nowMs, wallMs, why } = observatory.why();
  const leader = { ...why.leader, ...why.leader.quorum };
  return answerJson(WhyAnswer, {
    ...why,
    leader,
    node: id,
    monotonicMs: Math.round(nowMs),
    wallMs,
  });
}
