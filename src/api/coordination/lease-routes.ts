/** Leases: keys that are set with one end with it. */
import { Elysia } from "elysia";
import { parseDurationMs } from "../../base/durations";
import type { LeaseStatus } from "../../model/lease";
import { LEASES_ITEMS_MAX } from "../../model/limits";
import { NO_LEASE } from "../../model/types";
import type { AccessService } from "../../service/access";
import type { GrantedLease } from "../../service/leases";
import { readJsonBody } from "../http/bodies";
import type { Replies } from "../http/replies";
import { readLease, readTimeoutMs, requestState } from "../http/requests";
import { keyMember } from "../keys/json";
import { LeaseParams, LeasesQuery, TimeoutQuery } from "../request-schemas";
import { keyReadProblems, Problem, writeProblems } from "../schemas";
import {
  GrantBody,
  LeaseAnswer,
  LeaseStatusAnswer,
  LeasesAnswer,
  RenewBody,
  RenewedAnswer,
  RevokeAnswer,
} from "./schemas";

const tags = ["Coordination"];
const { 412: _, 413: __, 422: mismatch, ...leaseProblems } = writeProblems;

export const leaseRoutes = (access: AccessService, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .use(renewalRoutes(access, replies))
    .post(
      "/v1/leases",
      async ({ body, caller, query, request }) => {
        const { leases } = access.of(caller);
        const ttlMs = parseDurationMs(body.ttl) ?? 0;
        const idempotencyKey = request.headers.get("idempotency-key");
        const options = { idempotencyKey, timeoutMs: readTimeoutMs(query.timeout) };
        return replies.json(`{${grantedMembers(await leases.grant({ ttlMs }, options))}}`);
      },
      {
        parse: ({ request }) => readJsonBody(request),
        body: GrantBody,
        query: TimeoutQuery,
        response: { 200: LeaseAnswer, ...leaseProblems, 422: mismatch },
        detail: { summary: "Grant a lease", tags },
      },
    )
    .get(
      "/v1/leases",
      async ({ caller, query }) => {
        const { leases } = access.of(caller);
        const { after, limit = LEASES_ITEMS_MAX, timeout } = query;
        const range = { after: after === undefined ? NO_LEASE : readLease(after), limit };
        const page = await leases.list(range, readTimeoutMs(timeout));
        const items = page.leases.map(statusJson);
        const last = page.more ? page.leases.at(-1) : undefined;
        const next = last === undefined ? null : `"${last.id}"`;
        const { revision } = page;
        return replies.json(`{"items":[${items}],"next_after":${next},"revision":${revision}}`, {
          revision,
        });
      },
      {
        query: LeasesQuery,
        response: { 200: LeasesAnswer, ...keyReadProblems },
        detail: { summary: "List leases in the order of their numbers", tags },
      },
    )
    .get(
      "/v1/leases/:lease",
      async ({ caller, params, query }) =>
        replies.json(
          statusJson(
            await access
              .of(caller)
              .leases.get(readLease(params.lease), readTimeoutMs(query.timeout)),
          ),
        ),
      {
        params: LeaseParams,
        query: TimeoutQuery,
        response: { 200: LeaseStatusAnswer, 404: Problem, ...keyReadProblems },
        detail: { summary: "A lease, the time it has left, and its keys", tags },
      },
    )
    .delete(
      "/v1/leases/:lease",
      async ({ caller, params, query }) => {
        const { leases } = access.of(caller);
        const timeoutMs = readTimeoutMs(query.timeout);
        const { changes } = await leases.revoke(readLease(params.lease), timeoutMs);
        return replies.json(`{"lease":"${params.lease}","deleted":${changes}}`);
      },
      {
        params: LeaseParams,
        query: TimeoutQuery,
        response: { 200: RevokeAnswer, 404: Problem, ...leaseProblems },
        detail: { summary: "End a lease, and delete its keys", tags },
      },
    );

const renewalRoutes = (access: AccessService, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .put(
      "/v1/leases/:lease",
      async ({ caller, params, query }) => {
        const { leases } = access.of(caller);
        const timeoutMs = readTimeoutMs(query.timeout);
        const lease = await leases.renew(readLease(params.lease), { timeoutMs });
        return replies.json(`{${grantedMembers(lease)}}`);
      },
      {
        parse: "none",
        params: LeaseParams,
        query: TimeoutQuery,
        response: { 200: LeaseAnswer, 404: Problem, ...leaseProblems },
        detail: { summary: "Renew a lease: give it its whole time again", tags },
      },
    )
    .post(
      "/v1/leases/renew",
      async ({ body, caller, query }) => {
        const { leases } = access.of(caller);
        const ids = body.leases.map(readLease);
        const timeoutMs = readTimeoutMs(query.timeout);
        const renewed = await leases.renewAll(ids, { timeoutMs });
        return replies.json(
          `{"renewed":[${renewed.map((lease) => `{${grantedMembers(lease)}}`)}]}`,
        );
      },
      {
        parse: ({ request }) => readJsonBody(request),
        body: RenewBody,
        query: TimeoutQuery,
        response: { 200: RenewedAnswer, ...leaseProblems },
        detail: { summary: "Renew many leases: give each its whole time again", tags },
      },
    );

/** Numbers of leases go as text: other clients of the same cluster may choose longer ones. */
export const grantedMembers = ({ id, ttlMs }: GrantedLease): string =>
  `"lease":"${id}","ttl_ms":${ttlMs}`;

function statusJson(lease: LeaseStatus): string {
  const { expiresInMs, keyCount, keys } = lease;
  const times = `${grantedMembers(lease)},"expires_in_ms":${Math.ceil(expiresInMs)}`;
  const shown = keys.map((key) => `{${keyMember(key)}}`);
  return `{${times},"key_count":${keyCount},"keys":[${shown}]}`;
}
