/** Sends a request through each front end of one service, and reduces the response to a word. */
import { Gateway } from "../../../src/api/etcd/gateway";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { toJson } from "../../../src/api/etcd/protocol/json";
import { METHODS } from "../../../src/api/etcd/protocol/methods";
import { etcdCalls } from "../../../src/api/etcd/service";
import { FrameClient } from "../grpc/frame-client";
import { openStream } from "../rest/batch/open-stream";
import type { testApi } from "../rest/test-api";

export interface Sender {
  readonly token?: string;
  /** etcd's API has no such key. */
  readonly idempotencyKey?: string;
}

const ETCD_ERRORS = {
  "etcdserver: user name is empty": "unauthenticated",
  "etcdserver: permission denied": "forbidden",
  "etcdserver: mvcc: database space exceeded": "out_of_space",
  "etcdserver: request timed out": "unknown",
};
const etcdWord = (message) => (message === undefined ? "ok" : (ETCD_ERRORS[message] ?? message));
const wordOf = (code, outcome) => (outcome === "unknown" ? "unknown" : code);

/** Each function returns "ok", "unknown" for an unknown outcome, or the code of the refusal. */
export function frontEndsOf({ api, send, service }: ReturnType<typeof testApi>) {
  const calls = etcdCalls(service);
  const gateway = new Gateway(service, calls);
  const authorization = (token) => (token ? { authorization: `Bearer ${token}` } : {});
  return {
    async REST([method, path, body, headers], { idempotencyKey, token }: Sender) {
      const response = await send(method, path, {
        body: typeof body === "object" ? JSON.stringify(body) : body,
        headers: {
          ...headers,
          ...authorization(token),
          ...(idempotencyKey && { "idempotency-key": idempotencyKey }),
        },
      });
      return response.status === 200 ? "ok" : wordOf(response.json().code, response.json().outcome);
    },

    async "a batch stream"(operation, { idempotencyKey, token }: Sender) {
      const stream = await openStream(api, authorization(token));
      if (!stream.response.ok) return (await stream.response.json()).code;
      stream.send({ ...operation, idempotency_key: idempotencyKey });
      const { body, status } = await stream.next();
      await stream.disconnect();
      return status === 200 ? "ok" : wordOf(body.code, body.outcome);
    },

    async gRPC([path, message], { token }: Sender) {
      const client = new FrameClient(calls);
      const fields = { ":path": path, ...(token && { token }) };
      client.call(1, "", encode(METHODS[path].request, message), fields);
      for (;;) {
        const trailers = (await client.streams()).get(1)?.fields ?? {};
        if ("grpc-status" in trailers) return etcdWord(trailers["grpc-message"] || undefined);
      }
    },

    async gateway([path, message], { token }: Sender) {
      const { request, routes } = METHODS[path];
      const body = JSON.stringify(toJson(request, message));
      const init = { method: "POST", body, headers: authorization(token) };
      const response = await gateway.handle(new Request(`http://localhost/v3${routes[0]}`, init));
      return etcdWord((await response.json()).message);
    },

    "service.call"(request, { idempotencyKey = null, token }: Sender) {
      const keyed = request.command
        ? { ...request, command: { ...request.command, idempotencyKey } }
        : { ...request, idempotencyKey };
      return service.call({ token }, keyed, { timeoutMs: 5000 }).then(
        () => "ok",
        ({ code, facts }) => wordOf(code, facts.outcome),
      );
    },

    /** The lines of `/metrics` on the API port and on the etcd port. */
    async metrics(token: string): Promise<readonly string[][]> {
      const headers = authorization(token);
      const ofEtcd = await gateway.handle(new Request("http://localhost/metrics", { headers }));
      const texts = [(await send("GET", "/metrics", { headers })).text, await ofEtcd.text()];
      return texts.map((text) => text.split("\n"));
    },
  };
}
