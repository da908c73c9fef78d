/** Routes for locks and elections. An election is a lock whose holder publishes a value. */

import { Elysia } from "elysia";
import { assert } from "../../../base/assert";
import { utf8Bytes } from "../../../base/bytes";
import type { HeldLock, LeaderMessage, LockEntry } from "../../../model/service-request";
import { revision } from "../../../model/types";
import type { Credentials, Service } from "../../service/service";
import { keyFromText } from "../../service/validation";
import { readLockBody, readProclaimBody } from "../http/bodies";
import type { Replies } from "../http/replies";
import {
  callOptions,
  readIdempotencyKey,
  readWaitMs,
  requestState,
  wantsType,
} from "../http/requests";
import { EVENT_STREAM, EVENTS, eventText } from "../http/server-events";
import { keyMember, toKeyFields, valueMembers } from "../keys/json";
import { LockParams, LockQuery, ReleaseQuery, TimeoutQuery } from "../request-schemas";
import { Problem, readProblems, responseJson, writeProblems } from "../schemas";
import { encodedMessage, type WatchStreams } from "../watches/streams";
import { grantedLeaseFields } from "./lease-routes";
import {
  LeaderResponse,
  LockBody,
  LockQueueResponse,
  LockResponse,
  LockTokenResponse,
  ProclaimBody,
} from "./schemas";

const tags = ["Coordination"];
const { 412: _, 422: idempotencyMismatch, ...unconditionalWriteProblems } = writeProblems;
const lockProblems = {
  404: Problem,
  409: Problem,
  ...unconditionalWriteProblems,
  422: idempotencyMismatch,
};
const WAIT_DESCRIPTION =
  "With `wait`, the request joins the queue and fails with 409 when the wait times out. If you " +
  "pass a lease, renew it while waiting. With `ttl`, the node renews the lease until it responds.";

interface AcquireContext {
  readonly credentials: Credentials;
  readonly request: Request;
  readonly params: (typeof LockParams)["static"];
  readonly query: (typeof LockQuery)["static"];
}

interface ReleaseContext extends Pick<AcquireContext, "credentials" | "params"> {
  readonly query: (typeof ReleaseQuery)["static"];
}

export interface LockRouteParts {
  readonly service: Service;
  readonly replies: Replies;
  readonly streams: WatchStreams;
  /** Disables the idle timeout of the request's connection. */
  readonly keepOpen: (request: Request) => void;
}

export const lockRoutes = ({ service, keepOpen, replies, streams }: LockRouteParts) => {
  const acquire = async ({ credentials, params: { name }, query, request }: AcquireContext) => {
    const waitMs = readWaitMs(query.wait);
    const options = { ...callOptions(query), connection: request };
    const idempotencyKey = readIdempotencyKey(request);
    const lock = { kind: "lock", name: keyFromText(name), waitMs, idempotencyKey } as const;
    const body = await readLockBody(request, service.clock);
    keepOpen(request);
    const held = await service.call(credentials, { ...lock, ...body }, options);
    return replies.json(heldLockJson(name, held));
  };
  const release = async ({ credentials, params: { name }, query }: ReleaseContext) => {
    const unlock = {
      kind: "unlock",
      name: keyFromText(name),
      token: revision(query.token),
    } as const;
    await service.call(credentials, unlock, callOptions(query));
    return replies.json(`{${nameMember(name)},"token":${query.token}}`);
  };
  const readQueue = (credentials: Credentials, name: string, timeout: string | undefined) =>
    service.call(
      credentials,
      { kind: "lockQueue", name: keyFromText(name) },
      callOptions({ timeout }),
    );

  return new Elysia({ normalize: false })
    .decorate(requestState)
    .post("/v1/locks/:name", acquire, acquireRoute("Acquire a lock"))
    .get(
      "/v1/locks/:name",
      async ({ credentials, params: { name }, query }) => {
        const [holder = null, ...waiting] = await readQueue(credentials, name, query.timeout);
        const members = `"holder":${entryJson(holder)},"waiting":[${waiting.map(entryJson)}]`;
        return replies.json(`{${nameMember(name)},${members}}`);
      },
      {
        params: LockParams,
        query: TimeoutQuery,
        response: { 200: LockQueueResponse, ...readProblems },
        detail: { summary: "Get the holder of a lock and its waiters", tags },
      },
    )
    .delete("/v1/locks/:name", release, releaseRoute("Release a lock, or leave its queue"))
    .post("/v1/elections/:name", acquire, acquireRoute("Campaign for leadership"))
    .put(
      "/v1/elections/:name",
      async ({ credentials, params: { name }, query, request }) => {
        const { token, value } = await readProclaimBody(request, service.clock);
        const entry = { name: keyFromText(name), token: revision(token), value };
        await service.call(credentials, { kind: "proclaim", ...entry }, callOptions(query));
        return replies.json(responseJson(LockTokenResponse, { name, token }));
      },
      {
        parse: "none",
        body: ProclaimBody,
        params: LockParams,
        query: TimeoutQuery,
        response: { 200: LockTokenResponse, 404: Problem, ...unconditionalWriteProblems },
        detail: { summary: "Update the value that a candidate publishes", tags },
      },
    )
    .get(
      "/v1/elections/:name",
      async ({ credentials, params: { name }, query, request }) => {
        if (wantsType(request, EVENT_STREAM)) {
          return observe(credentials, { name, timeout: query.timeout }, request);
        }
        const [leader = null] = await readQueue(credentials, name, query.timeout);
        return replies.json(leaderJson(name, leader));
      },
      {
        params: LockParams,
        query: TimeoutQuery,
        response: { 200: LeaderResponse, 429: Problem, ...readProblems },
        detail: {
          summary: "Get or stream the leader of an election",
          description:
            `With \`Accept: ${EVENT_STREAM}\`, streams server-sent events: a ` +
            "`leader` event immediately, and another whenever the leader or its value changes.",
          tags,
        },
      },
    )
    .delete("/v1/elections/:name", release, releaseRoute("Resign from an election"));

  async function observe(
    credentials: Credentials,
    { name, timeout }: { readonly name: string; readonly timeout: string | undefined },
    request: Request,
  ) {
    const key = keyFromText(name);
    const options = callOptions({ timeout });
    if (request.method === "HEAD") return replies.body(null, EVENTS);
    const body = await streams.open<LeaderMessage>({
      credentials,
      begin: (sink) => service.call(credentials, { kind: "observe", name: key, sink }, options),
      encode: (message) =>
        message.kind === "leader"
          ? utf8Bytes(eventText("leader", leaderJson(name, message.leader)))
          : encodedMessage(message),
    });
    return replies.body(body, EVENTS);
  }
};

const acquireRoute = (summary: string) => ({
  parse: "none" as const,
  body: LockBody,
  params: LockParams,
  query: LockQuery,
  response: { 200: LockResponse, ...lockProblems },
  detail: { summary, description: WAIT_DESCRIPTION, tags },
});
const releaseRoute = (summary: string) => ({
  params: LockParams,
  query: ReleaseQuery,
  response: { 200: LockTokenResponse, 404: Problem, ...unconditionalWriteProblems },
  detail: { summary, tags },
});

const nameMember = (name: string): string => `"name":${JSON.stringify(name)}`;

export function heldLockJson(name: string, { key, lease: { id, ttlMs }, token }: HeldLock): string {
  assert(ttlMs !== null, "the renewal of a lock request is optional only in the etcd API");
  const fields = { name, ...toKeyFields(key), token, ...grantedLeaseFields({ id, ttlMs }) };
  return responseJson(LockResponse, fields);
}

export const leaderJson = (name: string, leader: LockEntry | null): string =>
  `{${nameMember(name)},"leader":${entryJson(leader)}}`;

function entryJson(lockEntry: LockEntry | null): string {
  if (lockEntry === null) return "null";
  const { key, lease, token, value } = lockEntry;
  const leaseField = lease === undefined ? "" : `,"lease":"${lease}"`;
  return `{${keyMember(key)},"token":${token}${leaseField},${valueMembers(value)}}`;
}
