/** Routes for leases. Keys that are attached to a lease are deleted when it expires. */
import { Elysia } from "elysia";
import { parseDurationMs } from "../../../base/durations";
import { chunkStream } from "../../../base/streams";
import type { LeaseStatus } from "../../../model/lease";
import { LEASE_KEYS_SHOWN, LEASES_ITEMS_MAX } from "../../../model/limits";
import type { ResponseOf } from "../../../model/request";
import type { GrantedLease } from "../../../model/service-request";
import { type LeaseId, NO_LEASE } from "../../../model/types";
import { leaseNotFound } from "../../service/rejections";
import type { Service } from "../../service/service";
import { readJsonBody } from "../http/bodies";
import type { Replies } from "../http/replies";
import { callOptions, readLease, requestState } from "../http/requests";
import { encodeChunks } from "../http/streams";
import { toKeyFields } from "../keys/json";
import { LeaseParams, LeasesQuery, TimeoutQuery } from "../request-schemas";
import { keyReadProblems, Problem, responseJson, writeProblems } from "../schemas";
import {
  GrantBody,
  LeaseResponse,
  LeaseStatusResponse,
  LeasesResponse,
  RenewBody,
  RenewedResponse,
  RevokeResponse,
} from "./schemas";

const tags = ["Coordination"];
const { 412: _, 413: __, 422: mismatch, ...leaseProblems } = writeProblems;

export const leaseRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .use(renewalRoutes(service, replies))
    .post(
      "/v1/leases",
      async ({ body, credentials, query, request }) => {
        const ttlMs = parseDurationMs(body.ttl) ?? 0;
        const idempotencyKey = request.headers.get("idempotency-key");
        const command = { op: "grant", idempotencyKey, lease: NO_LEASE, ttlMs } as const;
        const lease = await service.call(
          credentials,
          { kind: "grant", command },
          callOptions(query),
        );
        return replies.json(responseJson(LeaseResponse, grantedLeaseFields(lease)));
      },
      {
        parse: ({ request }) => readJsonBody(request, service.clock),
        body: GrantBody,
        query: TimeoutQuery,
        response: { 200: LeaseResponse, ...leaseProblems, 422: mismatch },
        detail: { summary: "Grant a lease", tags },
      },
    )
    .get(
      "/v1/leases",
      async ({ credentials, query }) => {
        const { limit = LEASES_ITEMS_MAX } = query;
        const after = query.after === undefined ? NO_LEASE : readLease(query.after);
        const range = { kind: "leases", consistency: "linearizable", after, limit } as const;
        const page = await service.call(credentials, range, callOptions(query));
        const { release, revision } = page;
        if (release === undefined) return replies.json([...pageJson(page)].join(""), { revision });
        const body = chunkStream({ chunks: encodeChunks(pageJson(page)), release }, service.clock);
        return replies.body(body, { revision, type: "application/json" });
      },
      {
        query: LeasesQuery,
        response: { 200: LeasesResponse, ...keyReadProblems },
        detail: { summary: "List leases in order of ID", tags },
      },
    )
    .get(
      "/v1/leases/:lease",
      async ({ credentials, params, query }) => {
        const read = readRequest(readLease(params.lease));
        const lease = await service.call(credentials, read, callOptions(query));
        const fields = leaseStatusFields(lease);
        lease.release?.();
        return replies.json(responseJson(LeaseStatusResponse, fields));
      },
      {
        params: LeaseParams,
        query: TimeoutQuery,
        response: { 200: LeaseStatusResponse, 404: Problem, ...keyReadProblems },
        detail: {
          summary: "Get a lease with its remaining TTL, its keys and, if visible, its owner",
          tags,
        },
      },
    )
    .delete(
      "/v1/leases/:lease",
      async ({ credentials, params, query }) => {
        const { changes } = await service.call(
          credentials,
          revokeRequest(readLease(params.lease)),
          callOptions(query),
        );
        return replies.json(
          responseJson(RevokeResponse, { lease: params.lease, deleted: changes }),
        );
      },
      {
        params: LeaseParams,
        query: TimeoutQuery,
        response: { 200: RevokeResponse, 404: Problem, ...leaseProblems },
        detail: { summary: "Revoke a lease and delete its keys", tags },
      },
    );

const renewalRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .put(
      "/v1/leases/:lease",
      async ({ credentials, params, query }) => {
        const id = readLease(params.lease);
        const [lease] = await service.call(credentials, renewRequest([id]), callOptions(query));
        if (lease === undefined) throw leaseNotFound(id);
        return replies.json(responseJson(LeaseResponse, grantedLeaseFields(lease)));
      },
      {
        parse: "none",
        params: LeaseParams,
        query: TimeoutQuery,
        response: { 200: LeaseResponse, 404: Problem, ...leaseProblems },
        detail: { summary: "Renew a lease, which resets its TTL", tags },
      },
    )
    .post(
      "/v1/leases/renew",
      async ({ body, credentials, query }) => {
        const ids = body.leases.map(readLease);
        const renewed = await service.call(credentials, renewRequest(ids), callOptions(query));
        return replies.json(
          responseJson(RenewedResponse, { renewed: renewed.map(grantedLeaseFields) }),
        );
      },
      {
        parse: ({ request }) => readJsonBody(request, service.clock),
        body: RenewBody,
        query: TimeoutQuery,
        response: { 200: RenewedResponse, ...leaseProblems },
        detail: { summary: "Renew several leases at once", tags },
      },
    );

const readRequest = (lease: LeaseId) =>
  ({ kind: "lease", lease, consistency: "linearizable", keysMax: LEASE_KEYS_SHOWN }) as const;

const revokeRequest = (lease: LeaseId) =>
  ({
    kind: "revoke",
    command: { op: "revoke", idempotencyKey: null, leases: [lease], isExpiry: false },
  }) as const;

const renewRequest = (leases: readonly LeaseId[]) =>
  ({
    kind: "renew",
    command: { op: "renew", idempotencyKey: null, leases },
    isUrgent: false,
  }) as const;

/** Lease IDs are sent as strings, because etcd clients may choose IDs above 2^53. */
export const grantedLeaseFields = ({ id, ttlMs }: GrantedLease) => ({ lease: `${id}`, ttlMs });

const leaseStatusFields = (lease: LeaseStatus) => ({
  ...grantedLeaseFields(lease),
  expiresInMs: Math.ceil(lease.expiresInMs),
  ...(lease.owner !== null && { owner: lease.owner }),
  keyCount: lease.keyCount,
  keys: Array.from(lease.keys, toKeyFields),
});

/** Serializes a page of leases incrementally. */
function* pageJson({ leases, more, revision }: ResponseOf<"leases">): Generator<string> {
  yield '{"items":[';
  let separator = "";
  for (const lease of leases) {
    yield separator + responseJson(LeaseStatusResponse, leaseStatusFields(lease));
    separator = ",";
  }
  const last = more ? leases.at(-1) : undefined;
  yield `],"next_after":${last === undefined ? null : `"${last.id}"`},"revision":${revision}}`;
}
