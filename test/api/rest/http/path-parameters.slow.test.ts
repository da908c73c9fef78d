/** Every name in a path is decoded exactly once, whatever Elysia's router does with it. */
import { describe, expect, test } from "bun:test";
import { textOfKey } from "../../../../src/model/key";
import { seededRandom } from "../../../support/seeded-random";
import { testApi } from "../test-api";
import { sendAndClose, serve } from "../test-server";

const PIECES = [
  "/",
  "%",
  "%2F",
  "%2f",
  "%252F",
  "+",
  " ",
  "é",
  "鍵",
  "🔑",
  "?",
  "#",
  "\\",
  ":",
  "*",
];
const { below, pick } = seededRandom("path parameters");

const drawName = () => Array.from({ length: 1 + below(6) }, () => pick(PIECES)).join("");
const NAMES = new Set([
  ...PIECES.map((piece) => `a${piece}b`),
  ...Array.from({ length: 15 }, drawName),
]);

const escapeAll = (text: string) => Buffer.from(text).toString("hex").replaceAll(/../g, "%$&");
/** Equivalent ways to write a name in a path. */
const ENCODINGS = [
  encodeURIComponent,
  escapeAll,
  (name: string) => encodeURIComponent(name).replaceAll("%2B", "+").replaceAll("%3A", ":"),
];

/** Serves an API, and records which of its routes have been called. */
function serveRoutes() {
  const { api, node, url } = serve();
  const called = new Set<string>();
  const call = async (route: string, name: string, body?: object) => {
    called.add(route.split("?")[0]);
    const [method, pattern] = route.split(" ");
    const path = pattern.replaceAll(/:\w+/g, () => pick(ENCODINGS)(name));
    const response = await fetch(url + path, { method, body: JSON.stringify(body) });
    return response.json();
  };
  const routesWith = (parameter: RegExp) =>
    api.routes
      .filter(({ path }) => parameter.test(path))
      .map(({ method, path }) => `${method} ${path}`);
  const uncalled = (parameter: RegExp) =>
    routesWith(parameter).filter((route) => !called.has(route));
  const keys = () => [...node.items.keys()].map(textOfKey);
  return { call, keys, routesWith, uncalled };
}

describe("a path parameter", () => {
  test("names exactly one key", async () => {
    const { call, keys, uncalled } = serveRoutes();
    for (const key of NAMES) await call("PUT /v1/kv/:key", key, {});
    expect(new Set(keys())).toEqual(NAMES);
    for (const key of NAMES) {
      await call("POST /set", "", { key, value: key });
      expect(await call("GET /get/:key", key)).toMatchObject({ key, value: key });
      expect(await call("GET /v1/kv/:key", key)).toMatchObject({ key, value: key });
      const others = keys().filter((other) => other !== key);
      await call("DELETE /v1/kv/:key", key);
      expect(keys()).toEqual(others);
    }
    expect(uncalled(/:key/)).toEqual([]);
  });

  test("names exactly one lock or election", async () => {
    const { call, keys, uncalled } = serveRoutes();
    for (const name of NAMES) {
      for (const [kind, field] of Object.entries({ locks: "holder", elections: "leader" })) {
        const route = `/v1/${kind}/:name`;
        const { token } = await call(`POST ${route}`, name);
        expect(keys().map((key) => key.replace(/\/[0-9a-f]+$/, ""))).toEqual([name]);
        if (kind === "elections") {
          expect(await call(`PUT ${route}`, name, { token, value: 1 })).toEqual({ name, token });
        }
        expect(await call(`GET ${route}`, name)).toMatchObject({ name, [field]: { token } });
        await call(`DELETE ${route}?token=${token}`, name);
        expect(keys()).toEqual([]);
      }
    }
    expect(uncalled(/:name/)).toEqual([]);
  });

  test("names exactly one account or role", async () => {
    const { call, uncalled } = serveRoutes();
    const account = "/v1/auth/accounts/:account";
    const role = "/v1/auth/roles/:role";
    const rights = { read: ["a"], write: [], cluster: "none" };
    for (const name of NAMES) {
      await call("POST /v1/auth/accounts", "", { name });
      expect(await call(`PUT ${account}`, name, rights)).toMatchObject({ name });
      expect(await call(`PUT ${role}`, name, {})).toMatchObject({ name });
      expect(await call(`PUT ${account}/roles/:role`, name)).toMatchObject({ name, roles: [name] });
      expect(await call(`DELETE ${account}/roles/:role`, name)).toMatchObject({ name, roles: [] });
      expect(await call(`DELETE ${role}`, name)).toEqual({ name, removed: true });
      expect(await call(`DELETE ${account}`, name)).toMatchObject({ name });
    }
    // Hashing a password is slow, so one name has all the pieces.
    const name = PIECES.join("");
    await call("POST /v1/auth/accounts", "", { name, password: "the first password" });
    const changed = await call(`PUT ${account}/password`, name, {
      password: "the second password",
    });
    expect(changed).toMatchObject({ name });
    expect(uncalled(/:account|:role/)).toEqual([]);
  });

  test("of any other route is a number or a known file", async () => {
    const { call, routesWith } = serveRoutes();
    const { lease } = await call("POST /v1/leases", "", { ttl: "60s" });
    expect(await call(`GET /v1/leases/${escapeAll(lease)}`, "")).toMatchObject({ lease });
    expect(await call("GET /v1/cluster/members/%31", "")).toMatchObject({ id: 1 });
    for (const route of routesWith(/\*|:(?!(key|name|account|role)\b)/)) {
      const code = route.endsWith(":file") ? "not_found" : "invalid_request";
      const body = route.startsWith("PUT") ? { learner: false } : undefined;
      for (const name of [...NAMES, "%31"]) {
        expect(await call(route, name, body), `${route} ${name}`).toMatchObject({ code });
      }
    }
  });

  test("with an invalid escape is rejected on every route", async () => {
    const { call, routesWith } = serveRoutes();
    for (const route of routesWith(/:/)) {
      for (const text of ["%", "%2F%ff", "%%2F"]) {
        const sent = route.replace(/:\w+/, text);
        expect(await call(sent, "a"), sent).toMatchObject({ code: "invalid_request" });
      }
    }
  });

  test("does not depend on the router's decoding", async () => {
    const { api, node, send } = testApi();
    const router = api.router.http;
    const find = router.find.bind(router);
    router.find = (method, path) => ({ ...find(method, path), params: { key: "wrong" } });
    await send("PUT", "/v1/kv/a%2Fb%252F", { body: "" });
    expect([...node.items.keys()].map(textOfKey)).toEqual(["a/b%2F"]);
  });

  test.each(["1.1\r\nHost: k", "1.1\r\nHost: kv", "1.1\r\nHost: kv1", "1.0"])(
    "may look like a route after HTTP/%j",
    async (rest) => {
      const { server, url } = serve("127.0.0.1", null, {
        apiAddresses: ["k:80", "kv:80", "kv1:80"],
      });
      for (const key of ["livez", "get/a", "service/v1/kv/a"]) {
        await fetch(`${url}/set`, { method: "POST", body: JSON.stringify({ key, value: 1 }) });
        const response = await sendAndClose(server.address, `GET /get/${key} HTTP/${rest}\r\n\r\n`);
        expect(response).toContain(`{"key":"${key}","value":1`);
      }
    },
  );
});
