/** Tests every route with every kind of right. A route that is missing from the table fails. */
import { beforeAll, expect, test } from "bun:test";
import { testApi } from "../test-api";
import { ROUTES, statusOf } from "./route-rights";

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

test("every route has an authorization rule", () => {
  const routes = api.routes.map(({ method, path }) => `${method} ${path}`);
  expect(routes.toSorted()).toEqual(Object.keys(ROUTES).toSorted());
});

for (const [route, sample] of Object.entries(ROUTES)) {
  test(`${route} needs: ${sample.needs}`, async () => {
    for (const caller of everyone) {
      const status = await statusOf(api, route, tokens.get(caller));
      // Lets this follower apply what the request has changed.
      node.run(100);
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
