/** Locks, and elections: locks whose holder says something of itself. */

import { Elysia } from "elysia";
import { utf8Bytes } from "../../base/bytes";
import type { LeaderMessage, LockEntry } from "../../model/service-request";
import { revision } from "../../model/types";
import type { Credentials, Service } from "../../service/service";
import { keyFromText } from "../../service/validation";
import { readLockBody, readProclaimBody } from "../http/bodies";
import type { Replies } from "../http/replies";
import { callOptions, readWaitMs, requestState, wantsType } from "../http/requests";
import { EVENT_STREAM, EVENTS, eventText } from "../http/server-events";
import { keyFieldsOf, keyMember, valueMembers } from "../keys/json";
import { LockParams, LockQuery, ReleaseQuery, TimeoutQuery } from "../request-schemas";
import { answerJson, Problem, readProblems, writeProblems } from "../schemas";
import { encodedMessage, type WatchStreams } from "../watches/streams";
import { grantedFacts } from "./lease-routes";
import {
  LeaderAnswer,
  LockAnswer,
  LockBody,
  LockQueueAnswer,
  ProclaimBody,
  ReleaseAnswer,
} from "./schemas";

const tags = ["Coordination"];
const { 412: _, 422: mismatch, ...changeProblems } = writeProblems;
const lockProblems = { 404: Problem, 409: Problem, ...changeProblems, 422: mismatch };
const WAITS =
  "With `wait` the request waits in turn, and gets a 409 when the time is up. Renew a lease that " +
  "you pass while you wait. The node renews a lease that it grants for `ttl` until it responds.";

interface Wish {
  readonly credentials: Credentials;
  readonly request: Request;
  readonly params: (typeof LockParams)["static"];
  readonly query: (typeof LockQuery)["static"];
}

interface Release extends Pick<Wish, "credentials" | "params"> {
  readonly query: (typeof ReleaseQuery)["static"];
}

export interface LockRouteParts {
  readonly service: Service;
  readonly replies: Replies;
  readonly streams: WatchStreams;
  /** Has the connection of a request stay, however long nothing is sent on it. */
  readonly keepOpen: (request: Request) => void;
}

export const lockRoutes = ({ service, keepOpen, replies, streams }: LockRouteParts) => {
  const acquire = async ({ credentials, params: { name }, query, request }: Wish) => {
    const waitMs = readWaitMs(query.wait);
    const options = { ...callOptions(query), connection: request };
    const idempotencyKey = request.headers.get("idempotency-key");
    const lock = { kind: "lock", name: keyFromText(name), waitMs, idempotencyKey } as const;
    const body = await readLockBody(request, service.clock);
    keepOpen(request);
    const { key, lease, token } = await service.call(credentials, { ...lock, ...body }, options);
    const facts = { name, ...keyFieldsOf(key), token, ...grantedFacts(lease) };
    return replies.json(answerJson(LockAnswer, facts));
  };
  const release = async ({ credentials, params: { name }, query }: Release) => {
    const unlock = {
      kind: "unlock",
      name: keyFromText(name),
      token: revision(query.token),
    } as const;
    await service.call(credentials, unlock, callOptions(query));
    return replies.json(`{${nameMember(name)},"token":${query.token}}`);
  };
  const queueOf = (credentials: Credentials, name: string, timeout: string | undefined) =>
    service.call(
      credentials,
      { kind: "lockQueue", name: keyFromText(name) },
      callOptions({ timeout }),
    );

  return new Elysia({ normalize: false })
    .decorate(requestState)
    .post("/v1/locks/:name", acquire, acquiring("Take a lock"))
    .get(
      "/v1/locks/:name",
      async ({ credentials, params: { name }, query }) => {
        const [holder = null, ...waiting] = await queueOf(credentials, name, query.timeout);
        const members = `"holder":${placeJson(holder)},"waiting":[${waiting.map(placeJson)}]`;
        return replies.json(`{${nameMember(name)},${members}}`);
      },
      {
        params: LockParams,
        query: TimeoutQuery,
        response: { 200: LockQueueAnswer, ...readProblems },
        detail: { summary: "Who holds a lock, and who waits for it", tags },
      },
    )
    .delete("/v1/locks/:name", release, releasing("Release a lock, or give up waiting for it"))
    .post("/v1/elections/:name", acquire, acquiring("Stand for election, and be elected"))
    .put(
      "/v1/elections/:name",
      async ({ credentials, params: { name }, query, request }) => {
        const { token, value } = await readProclaimBody(request, service.clock);
        const entry = { name: keyFromText(name), token: revision(token), value };
        await service.call(credentials, { kind: "proclaim", ...entry }, callOptions(query));
        return replies.json(answerJson(ReleaseAnswer, { name, token }));
      },
      {
        parse: "none",
        body: ProclaimBody,
        params: LockParams,
        query: TimeoutQuery,
        response: { 200: ReleaseAnswer, 404: Problem, ...changeProblems },
        detail: { summary: "Change what a candidate says of itself", tags },
      },
    )
    .get(
      "/v1/elections/:name",
      async ({ credentials, params: { name }, query, request }) => {
        if (wantsType(request, EVENT_STREAM)) {
          return observe(credentials, { name, timeout: query.timeout }, request);
        }
        const [leader = null] = await queueOf(credentials, name, query.timeout);
        return replies.json(leaderJson(name, leader));
      },
      {
        params: LockParams,
        query: TimeoutQuery,
        response: { 200: LeaderAnswer, 429: Problem, ...readProblems },
        detail: {
          summary: "Who leads",
          description:
            `With \`Accept: ${EVENT_STREAM}\` it is a stream of server-sent events: ` +
            "`leader` at once, and whenever the leader or its value changes.",
          tags,
        },
      },
    )
    .delete("/v1/elections/:name", release, releasing("Resign"));

  async function observe(
    credentials: Credentials,
    { name, timeout }: { readonly name: string; readonly timeout: string | undefined },
    request: Request,
  ) {
    const key = keyFromText(name);
    const options = callOptions({ timeout });
    if (request.method === "HEAD") return replies.body(null, EVENTS);
    const body = await streams.open<LeaderMessage>({
      begin: (sink) => service.call(credentials, { kind: "observe", name: key, sink }, options),
      encode: (message) =>
        message.kind === "leader"
          ? utf8Bytes(eventText("leader", leaderJson(name, message.leader)))
          : encodedMessage(message),
    });
    return replies.body(body, EVENTS);
  }
};

const acquiring = (summary: string) => ({
  parse: "none" as const,
  body: LockBody,
  params: LockParams,
  query: LockQuery,
  response: { 200: LockAnswer, ...lockProblems },
  detail: { summary, description: WAITS, tags },
});
const releasing = (summary: string) => ({
  params: LockParams,
  query: ReleaseQuery,
  response: { 200: ReleaseAnswer, 404: Problem, ...changeProblems },
  detail: { summary, tags },
});

const nameMember = (name: string): string => `"name":${JSON.stringify(name)}`;

const leaderJson = (name: string, leader: LockEntry | null): string =>
  `{${nameMember(name)},"leader":${placeJson(leader)}}`;

function placeJson(place: LockEntry | null): string {
  if (place === null) return "null";
  const { key, lease, token, value } = place;
  const ends = lease === undefined ? "" : `,"lease":"${lease}"`;
  return `{${keyMember(key)},"token":${token}${ends},${valueMembers(value)}}`;
}
