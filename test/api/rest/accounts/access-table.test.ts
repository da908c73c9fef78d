/** Tests every route with every kind of right. A route that is missing from the table fails. */
import { beforeAll, expect, test } from "bun:test";
import { testApi } from "../test-api";

/** The rights of each test account, by name. */
const CALLERS = {
  known: {},
  reader: { read: ["a/"] },
  writer: { read: ["a/"], write: ["a/"] },
  blind: { write: ["a/"] },
  operator: { cluster: "operate" },
  keeper: { cluster: "operate", read: [""] },
  administrator: { cluster: "administer" },
} as const;
type Caller = keyof typeof CALLERS | "nobody";
const everyone = ["nobody", ...Object.keys(CALLERS)] as readonly Caller[];

/** The accounts that satisfy each requirement. */
const RIGHTS: Readonly<Record<string, readonly Caller[]>> = {
  none: everyone,
  account: everyone.filter((caller) => caller !== "nobody"),
  totals: everyone.filter((caller) => caller !== "nobody" && caller !== "blind"),
  read: ["reader", "writer", "keeper"],
  change: ["writer"],
  write: ["writer", "blind"],
  operate: ["operator", "keeper", "administrator"],
  seeAll: ["keeper"],
  administer: ["administrator"],
};

interface Sample {
  readonly needs: string;
  /** The path to request, if it differs from the route's pattern. */
  readonly path?: string;
  readonly body?: object | string;
  readonly headers?: Readonly<Record<string, string>>;
}
const put = { set: "a/1", value: 1 };
const rights = { read: [], write: [], cluster: "none" };

const TABLE: Readonly<Record<string, Sample>> = {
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
  "GET /metrics": { needs: "totals" },
  "GET /cluster/status": { needs: "account" },
  "GET /v1/cluster/members": { needs: "account" },
  "GET /v1/cluster/members/:id": { needs: "account", path: "/v1/cluster/members/1" },
  "GET /v1/inspect": { needs: "totals" },
  "GET /v1/inspect/transitions": { needs: "totals" },
  "GET /v1/inspect/live": { needs: "totals" },
  "GET /v1/inspect/load": { needs: "totals" },
  "GET /v1/inspect/settings": { needs: "operate" },
  "GET /v1/inspect/chart": { needs: "totals" },
  "GET /v1/why": { needs: "totals" },
  "GET /v1/usage": { needs: "totals" },
  "GET /v1/usage/budgets": { needs: "totals" },
  "GET /v1/auth": { needs: "account" },
  "GET /get/:key": { needs: "read", path: "/get/a%2F1" },
  "GET /v1/kv/:key": { needs: "read", path: "/v1/kv/a%2F1" },
  "GET /v1/kv": { needs: "read", path: "/v1/kv?prefix=a/" },
  "GET /v1/history": { needs: "read", path: "/v1/history?key=a/1" },
  "GET /v1/watch": { needs: "read", path: "/v1/watch?prefix=a/" },
  // Each subscription is authorized on its own.
  "POST /v1/streams": { needs: "account", body: { subscriptions: [{ keys: ["a/1"] }] } },
  "POST /set": { needs: "write", body: { key: "a/1", value: 1 } },
  "PUT /v1/kv/:key": { needs: "write", path: "/v1/kv/a%2F1", body: "1" },
  "DELETE /v1/kv/:key": { needs: "change", path: "/v1/kv/a%2F1" },
  "POST /v1/txn": { needs: "change", body: { then: [put] } },
  // Each operation is authorized separately, which `batch.test.ts` covers.
  "POST /v1/batch": { needs: "account", body: { get: "a/1" } },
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
  "POST /v1/cluster/members": { needs: "operate", body: { id: 9, peer_address: "h:1" } },
  "PUT /v1/cluster/members/:id": {
    needs: "operate",
    path: "/v1/cluster/members/4",
    body: { peer_address: "h:1" },
  },
  "DELETE /v1/cluster/members/:id": { needs: "operate", path: "/v1/cluster/members/3" },
  "POST /v1/cluster/transfer-leadership": { needs: "operate" },
  "POST /v1/cluster/upgrade/finish": { needs: "operate" },
  "POST /v1/snapshot": { needs: "operate" },
  "GET /v1/backup": { needs: "seeAll" },
  "GET /v1/log": { needs: "seeAll" },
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
};
/** This route comes last, because it turns authentication off. */
const DISABLE = "POST /v1/auth/disable";

const { api, send, node } = testApi({ nodes: 5 });
const tokens = new Map<Caller, string>();

beforeAll(async () => {
  const made = async (name: string, caller: object) => {
    const response = await send("POST", "/v1/auth/accounts", {
      body: JSON.stringify({ name, ...caller }),
    });
    return (response.json() as { token: string }).token;
  };
  for (const [name, caller] of Object.entries(CALLERS)) {
    tokens.set(name as Caller, await made(name, caller));
  }
  expect((await send("POST", "/v1/auth/enable")).status).toBe(200);
});

/** Returns the status of a response whose body may be an endless stream. */
async function statusOf(route: string, { body, headers, path }: Sample, caller: Caller) {
  const [method = "", pattern = ""] = route.split(" ");
  const token = tokens.get(caller);
  const request = new Request(`http://localhost${path ?? pattern}`, {
    method,
    headers: { ...headers, ...(token !== undefined && { Authorization: `Bearer ${token}` }) },
    ...(body !== undefined && { body: typeof body === "string" ? body : JSON.stringify(body) }),
  });
  const response = await api.handle(request);
  await response.body?.cancel();
  // Lets this follower apply what the request has changed.
  node.run(100);
  return response.status;
}

test("every route has an authorization rule", () => {
  const routes = api.routes.map(({ method, path }) => `${method} ${path}`);
  expect(routes.toSorted()).toEqual([...Object.keys(TABLE), DISABLE].toSorted());
});

for (const [route, sample] of [
  ...Object.entries(TABLE),
  [DISABLE, { needs: "administer" }] as const,
]) {
  test(`${route} needs: ${sample.needs}`, async () => {
    for (const caller of everyone) {
      const status = await statusOf(route, sample, caller);
      const isAllowed = RIGHTS[sample.needs]?.includes(caller) ?? false;
      const refusal = caller === "nobody" ? 401 : 403;
      const expected = isAllowed ? "passes" : refusal;
      const isRefusal = status === 401 || status === 403;
      expect({ caller, status: isRefusal ? status : "passes" }).toEqual({
        caller,
        status: expected,
      });
    }
  });
}
