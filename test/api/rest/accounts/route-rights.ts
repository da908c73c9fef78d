/** The right that each route needs, and a sample request. */
import { formatClaim } from "../../../../src/api/rest/queues/tokens";
import type { testApi } from "../test-api";

export interface RouteSample {
  readonly needs: string;
  /** Whether a node serves it without the cluster, so by the accounts that it has. */
  readonly isLocal?: true;
  /** Whether each part of the request is authorized on its own, and has its own status. */
  readonly hasParts?: true;
  /** The path to request, if it differs from the route's pattern. */
  readonly path?: string;
  readonly body?: object | string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The changes that make it a stale read, which a node serves without the cluster. */
  readonly stale?: Pick<RouteSample, "path" | "body">;
}
const put = { set: "a/1", value: 1 };
const queue = "a/queue";
const worker = "0".repeat(32);
const claim = formatClaim({
  queue,
  claim: { id: "1", worker, token: 1, attempt: 1 },
  ttlMs: 1_000,
  retry: { maxAttempts: 1, backoffMs: 0, maxBackoffMs: 0 },
});
const rights = { read: [], write: [], cluster: "none" };

/** The last route turns authentication off. */
export const ROUTES: Readonly<Record<string, RouteSample>> = {
  "GET /": { needs: "none" },
  "GET /dashboard/:file": { needs: "none" },
  "GET /playground": { needs: "none" },
  "GET /playground/": { needs: "none" },
  "GET /playground/:file": { needs: "none" },
  "GET /livez": { needs: "none" },
  "GET /readyz": { needs: "none" },
  "GET /openapi": { needs: "none" },
  "GET /openapi/json": { needs: "none" },
  "GET /openapi/page.js": { needs: "none" },
  "GET /openapi/bundle.js": { needs: "none" },
  "GET /openapi/page.css": { needs: "none" },
  "GET /metrics": { needs: "totals", isLocal: true },
  "GET /cluster/status": { needs: "account" },
  "GET /v1/cluster/members": { needs: "account" },
  "GET /v1/cluster/members/:id": { needs: "account", path: "/v1/cluster/members/1" },
  "GET /v1/inspect": { needs: "totals", isLocal: true },
  "GET /v1/inspect/transitions": { needs: "totals", isLocal: true },
  "GET /v1/inspect/live": { needs: "totals", isLocal: true },
  "GET /v1/inspect/load": { needs: "totals", isLocal: true },
  "GET /v1/inspect/settings": { needs: "operate", isLocal: true },
  "GET /v1/inspect/chart": { needs: "totals", isLocal: true },
  "GET /v1/why": { needs: "totals", isLocal: true },
  "GET /v1/usage": { needs: "totals" },
  "GET /v1/usage/budgets": { needs: "totals", isLocal: true },
  "GET /v1/auth": { needs: "account", isLocal: true },
  "GET /get/:key": {
    needs: "read",
    path: "/get/a%2F1",
    stale: { path: "/get/a%2F1?consistency=stale" },
  },
  "GET /v1/kv/:key": {
    needs: "read",
    path: "/v1/kv/a%2F1",
    stale: { path: "/v1/kv/a%2F1?consistency=stale" },
  },
  "GET /v1/kv": {
    needs: "read",
    path: "/v1/kv?prefix=a/",
    stale: { path: "/v1/kv?prefix=a/&consistency=stale" },
  },
  "GET /v1/history": { needs: "read", path: "/v1/history?key=a/1" },
  "GET /v1/watch": { needs: "read", path: "/v1/watch?prefix=a/" },
  "POST /v1/streams": {
    needs: "read",
    hasParts: true,
    body: { subscriptions: [{ keys: ["a/1"] }] },
  },
  "POST /set": { needs: "write", body: { key: "a/1", value: 1 } },
  "PUT /v1/kv/:key": { needs: "write", path: "/v1/kv/a%2F1", body: "1" },
  "DELETE /v1/kv/:key": { needs: "change", path: "/v1/kv/a%2F1" },
  "POST /v1/txn": { needs: "change", body: { then: [put] } },
  "POST /v1/batch": {
    needs: "read",
    hasParts: true,
    body: { get: "a/1" },
    stale: { body: { get: "a/1", consistency: "stale" } },
  },
  "POST /v1/compact": { needs: "operate", body: { revision: 1 } },
  "POST /v1/sessions": { needs: "account" },
  "POST /v1/leases": { needs: "account", body: { ttl: "30s" } },
  "POST /v1/leases/renew": { needs: "account", body: { leases: ["99"] } },
  "GET /v1/leases": { needs: "operate" },
  "GET /v1/leases/:lease": { needs: "account", path: "/v1/leases/99" },
  "PUT /v1/leases/:lease": { needs: "account", path: "/v1/leases/99" },
  "DELETE /v1/leases/:lease": { needs: "account", path: "/v1/leases/99" },
  "POST /v1/locks/:name": { needs: "change", path: "/v1/locks/a%2Flock" },
  "GET /v1/locks/:name": { needs: "read", path: "/v1/locks/a%2Flock" },
  "DELETE /v1/locks/:name": { needs: "read", path: "/v1/locks/a%2Flock?token=1" },
  "POST /v1/elections/:name": { needs: "change", path: "/v1/elections/a%2Fchair" },
  "PUT /v1/elections/:name": {
    needs: "read",
    path: "/v1/elections/a%2Fchair",
    body: { token: 1, value: 1 },
  },
  "GET /v1/elections/:name": { needs: "read", path: "/v1/elections/a%2Fchair" },
  "DELETE /v1/elections/:name": { needs: "read", path: "/v1/elections/a%2Fchair?token=1" },
  "POST /v1/jobs": { needs: "write", body: { queue, value: 1 } },
  "POST /v1/jobs/batch": { needs: "change", body: { add: queue, jobs: [{ id: "1", value: 1 }] } },
  "GET /v1/jobs": { needs: "read", path: `/v1/jobs?queue=${queue}` },
  "POST /v1/jobs/claim": { needs: "change", body: { queue, ttl: "1h" } },
  "POST /v1/jobs/complete": { needs: "change", body: { claim } },
  "POST /v1/jobs/fail": { needs: "change", body: { claim, error: "no" } },
  "POST /v1/jobs/release": { needs: "change", body: { claim } },
  "POST /v1/jobs/renew": { needs: "change", body: { claim } },
  "POST /v1/jobs/work": {
    needs: "change",
    body: { work: queue, worker, max: 1, after: 0, known: 0 },
  },
  "GET /v1/queues": { needs: "read", path: `/v1/queues?queue=${queue}` },
  "PUT /v1/queues": { needs: "change", body: { queue, paused: false } },
  "POST /v1/cluster/members": { needs: "operate", body: { id: 9, peer_address: "h:1" } },
  "PUT /v1/cluster/members/:id": {
    needs: "operate",
    path: "/v1/cluster/members/4",
    body: { peer_address: "h:1" },
  },
  "DELETE /v1/cluster/members/:id": { needs: "operate", path: "/v1/cluster/members/3" },
  "POST /v1/cluster/transfer-leadership": { needs: "operate" },
  "POST /v1/cluster/upgrade/finish": { needs: "operate" },
  "POST /v1/snapshot": { needs: "operate", isLocal: true },
  "GET /v1/backup": { needs: "seeAll", stale: { path: "/v1/backup?consistency=stale" } },
  "GET /v1/log": { needs: "seeAll", isLocal: true },
  "GET /v1/auth/accounts": { needs: "administer" },
  "POST /v1/auth/accounts": { needs: "administer", body: { name: "new" } },
  "PUT /v1/auth/accounts/:account": {
    needs: "administer",
    path: "/v1/auth/accounts/none",
    body: rights,
  },
  "PUT /v1/auth/accounts/:account/password": {
    needs: "administer",
    path: "/v1/auth/accounts/none/password",
    body: { password: "new" },
  },
  "DELETE /v1/auth/accounts/:account": { needs: "administer", path: "/v1/auth/accounts/none" },
  "GET /v1/auth/roles": { needs: "administer" },
  "PUT /v1/auth/roles/:role": { needs: "administer", path: "/v1/auth/roles/new", body: {} },
  "DELETE /v1/auth/roles/:role": { needs: "administer", path: "/v1/auth/roles/none" },
  "PUT /v1/auth/accounts/:account/roles/:role": {
    needs: "administer",
    path: "/v1/auth/accounts/none/roles/root",
  },
  "DELETE /v1/auth/accounts/:account/roles/:role": {
    needs: "administer",
    path: "/v1/auth/accounts/none/roles/root",
  },
  "POST /v1/auth/enable": { needs: "administer" },
  "POST /v1/auth/disable": { needs: "administer" },
};

/** Sends the sample of a route, and returns the status. The body may be an endless stream. */
export async function statusOf(
  api: ReturnType<typeof testApi>["api"],
  route: string,
  token: string | undefined,
  changes: RouteSample["stale"] = {},
): Promise<number> {
  const [method = "", pattern = ""] = route.split(" ");
  const { body, hasParts, headers, path } = { ...ROUTES[route], ...changes };
  const request = new Request(`http://localhost${path ?? pattern}`, {
    method,
    headers: { ...headers, ...(token !== undefined && { Authorization: `Bearer ${token}` }) },
    ...(body !== undefined && { body: typeof body === "string" ? body : JSON.stringify(body) }),
  });
  const response = await api.handle(request);
  if (hasParts && response.ok) return statusOfPart(response);
  await response.body?.cancel();
  return response.status;
}

async function statusOfPart({ body }: Response): Promise<number> {
  for await (const chunk of body ?? []) {
    const [found, status = 200] =
      /"status":(\d+)|event: opened/.exec(new TextDecoder().decode(chunk)) ?? [];
    if (found !== undefined) return Number(status);
  }
  throw new Error("the response has no parts");
}
