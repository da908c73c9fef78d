/** Runs example code against a simulated node. */
import { afterAll, beforeEach } from "bun:test";
import { type Client, createClient, isClientError } from "../../src/client";
import { testApi } from "../api/rest/test-api";

const AsyncFunction = (async () => {}).constructor as FunctionConstructor;

/** Gives each test of the calling file a new `api`, which it may replace, and a `client`. */
export function serveEachTest() {
  const served = {} as { api: ReturnType<typeof testApi>["api"]; client: Client };
  const server = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch: (request) => served.api.fetch(request),
  });
  beforeEach(() => {
    served.api = testApi().api;
    // An earlier client's batch stream would still lead to the previous node.
    served.client = createClient({ endpoints: [server.url.origin] });
  });
  afterAll(() => server.stop(true));
  return Object.assign(served, { endpoint: server.url.origin });
}

/** Runs TypeScript as the body of an async function, with the names in `scope` defined. */
export function runCode(client: Client, code: string, scope: Record<string, unknown>) {
  const script = new Bun.Transpiler({ loader: "ts" }).transformSync(
    `async function example() {${code}\n}`,
  );
  const names = { createClient: () => client, client, isClientError, ...scope };
  const run = new AsyncFunction(...Object.keys(names), `${script}return example();`);
  return run(...Object.values(names));
}
