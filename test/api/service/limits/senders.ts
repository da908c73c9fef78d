/** Sends a write through each front end of a node, over real sockets. */
import { connect } from "node:http2";
import { Gateway } from "../../../../src/api/etcd/gateway";
import { encode } from "../../../../src/api/etcd/protocol/binary";
import { toJson } from "../../../../src/api/etcd/protocol/json";
import { METHODS } from "../../../../src/api/etcd/protocol/methods";
import { etcdCalls } from "../../../../src/api/etcd/service";
import { STATUS } from "../../../../src/api/grpc/calls";
import { createClient, isClientError } from "../../../../src/client";
import type { RequestLimits } from "../../../../src/model/request-limits";
import { listenApi, listenEtcd } from "../../../../src/program/node/client-ports";
import { framed } from "../../grpc/frame-client";
import { testApi } from "../../rest/test-api";
import type { TestNode } from "../../rest/test-node";
import {
  type Features,
  type SetWrite,
  type Step,
  type TxnWrite,
  times,
  type Write,
} from "./writes";

/** What a write refers to. */
export interface References {
  readonly lease: number | bigint;
  /** The current revision of the key, or 0. */
  readonly revision: number;
}

export interface Sender extends Features {
  readonly kinds: readonly Write["kind"][];
  /** Returns "ok", "condition failed" or "refused". Any other text is an unexpected response. */
  send(write: Write, references: References): Promise<string>;
}

const TIMEOUT = "timeout=60s";
const BOTH = ["set", "txn"] as const;

export function httpOutcome(status: number, text: string): string {
  if (status === 200 || status === 201) return "ok";
  if (status === 412) return "condition failed";
  const isRefusal = (status === 400 || status === 413) && !text.includes('"outcome":"unknown"');
  return isRefusal ? "refused" : `${status} ${text.slice(0, 300)}`;
}

function grpcOutcome(code: number, message: unknown): string {
  if (code === 0) return "ok";
  const isTooLarge = code === STATUS.RESOURCE_EXHAUSTED && `${message}`.includes("larger");
  return code === STATUS.INVALID_ARGUMENT || isTooLarge ? "refused" : `${code} ${message}`;
}

function nest<Operation>(
  write: TxnWrite,
  toOperation: (step: Step) => Operation,
  wrap: (inner: Operation[]) => Operation,
) {
  let success = write.success.map(toOperation);
  for (let depth = 1; depth < write.depth; depth++) success = [wrap(success)];
  return { success, failure: write.failure.map(toOperation) };
}

function restTxn(write: TxnWrite, ttl: object = { ttl: "1h" }) {
  const toOperation = ({ key, op, value }: Step): object => ({
    [op]: key,
    ...(op === "set" && { value }),
    ...(op === "touch" && ttl),
  });
  const { failure, success } = nest(write, toOperation, (then) => ({ then }));
  return {
    if: write.absentKeys.map((key) => ({ key, exists: false })),
    then: success,
    else: failure,
  };
}

function etcdRequest(write: Write, { lease }: References) {
  if (write.kind === "set") {
    const [key, value] = [Buffer.from(write.key), Buffer.from(write.value)];
    return [
      "/etcdserverpb.KV/Put",
      { key, value, lease: BigInt(write.hasLease ? lease : 0) },
    ] as const;
  }
  const toOperation = ({ op, value, ...step }: Step): object => {
    const key = Buffer.from(step.key);
    if (op === "set") return { request_put: { key, value: Buffer.from(value) } };
    return op === "get" ? { request_range: { key } } : { request_delete_range: { key } };
  };
  const compare = write.absentKeys.map((key) => ({
    key: Buffer.from(key),
    target: "VERSION",
    result: "EQUAL",
    version: 0,
  }));
  const branches = nest(write, toOperation, (success) => ({ request_txn: { success } }));
  return ["/etcdserverpb.KV/Txn", { compare, ...branches }] as const;
}

/** The last tag is the revision of the key. The others are the longest numbers. */
function headersOf(write: Write, { revision }: References): Record<string, string> {
  const headers = write.idempotencyKey ? { "idempotency-key": write.idempotencyKey } : {};
  if (write.kind === "txn" || write.tags === 0) return headers;
  const tags = times(write.tags, (at) => Number.MAX_SAFE_INTEGER - at);
  if (!write.isNoneMatch && revision > 0) tags[write.tags - 1] = revision;
  const name = write.isNoneMatch ? "if-none-match" : "if-match";
  return { ...headers, [name]: tags.map((tag) => `"${tag}"`).join() };
}

const optionsOf = ({ hasLease, ttlMs }: SetWrite, { lease }: References) => ({
  ...(hasLease && { lease: `${lease}` }),
  ...(ttlMs && { ttl: `${ttlMs}ms` }),
});

function batchLine(write: Write, references: References): string {
  const fields =
    write.kind === "txn"
      ? { txn: restTxn(write) }
      : {
          set: write.key,
          value: write.value,
          if_revision: write.tags > 0 ? references.revision : undefined,
          ...optionsOf(write, references),
        };
  return JSON.stringify({ ...fields, idempotency_key: write.idempotencyKey });
}

function callGrpc(
  address: string,
  [path, message]: ReturnType<typeof etcdRequest>,
): Promise<string> {
  const session = connect(`http://${address}`, { maxSessionMemory: 100 });
  return new Promise<string>((resolve, reject) => {
    const call = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      "grpc-timeout": "60S",
    });
    const onFields = (fields) => {
      if ("grpc-status" in fields)
        resolve(grpcOutcome(Number(fields["grpc-status"]), fields["grpc-message"]));
    };
    call.on("response", onFields).on("trailers", onFields).on("error", reject).resume();
    session.on("error", reject);
    call.end(framed(encode(METHODS[path].request, message)));
  }).finally(() => session.destroy());
}

/** Opens both ports of a node. */
export function openSenders(node: TestNode, requestLimits: RequestLimits) {
  const { api, internalErrors, service } = testApi({ node, requestLimits });
  const at = { host: "127.0.0.1", port: 0 };
  const calls = etcdCalls(service);
  const gateway = new Gateway(service, calls);
  const apiPort = listenApi(api, at);
  const etcdPort = listenEtcd({
    at,
    calls,
    limits: requestLimits,
    gateway: (request) => gateway.handle(request),
  });
  const url = `http://${apiPort.address}`;
  const client = createClient({ endpoints: [url], timeoutMs: 60_000, tryTimeoutMs: 60_000 });
  const request = async (method: string, path: string, body: string, headers = {}) => {
    const response = await fetch(`${url}${path}${path.includes("?") ? "&" : "?"}${TIMEOUT}`, {
      method,
      body,
      headers,
    });
    return [response.status, await response.text()] as const;
  };
  const senders: Record<string, Sender> = {
    REST: {
      kinds: BOTH,
      tagsMax: 128,
      keyBytesMax: 8 * 1024,
      async send(write, references) {
        const headers = headersOf(write, references);
        if (write.kind === "txn")
          return httpOutcome(
            ...(await request("POST", "/v1/txn", JSON.stringify(restTxn(write)), headers)),
          );
        const path = `/v1/kv/${write.key}?${new URLSearchParams(optionsOf(write, references))}`;
        return httpOutcome(
          ...(await request("PUT", path.replace(/\?$/, ""), write.value, headers)),
        );
      },
    },
    "basic routes": {
      kinds: ["set"],
      lacksLeases: true,
      tagsMax: 128,
      async send(write: SetWrite, references) {
        const body = JSON.stringify({
          key: write.key,
          value: write.value,
          ...optionsOf(write, references),
        });
        return httpOutcome(...(await request("POST", "/set", body, headersOf(write, references))));
      },
    },
    batch: {
      kinds: BOTH,
      tagsMax: 1,
      async send(write, references) {
        const [status, text] = await request("POST", "/v1/batch", batchLine(write, references));
        return httpOutcome(status === 200 ? JSON.parse(text).status : status, text);
      },
    },
    client: {
      kinds: BOTH,
      tagsMax: 1,
      async send(write, { lease, revision }) {
        const { idempotencyKey } = write;
        try {
          if (write.kind === "txn") await client.txn(restTxn(write), { idempotencyKey });
          else {
            const { hasLease, key, tags, ttlMs, value } = write;
            const options = {
              ifRevision: tags > 0 ? revision : undefined,
              lease: hasLease ? `${lease}` : undefined,
            };
            await client.set(key, value, { ...options, idempotencyKey, ttlMs });
          }
          return "ok";
        } catch (error) {
          const isRefusal =
            isClientError(error, "too_large") || isClientError(error, "invalid_request");
          return isRefusal && error.facts.outcome === "not_applied" ? "refused" : `${error}`;
        }
      },
    },
    gRPC: {
      kinds: BOTH,
      isEtcd: true,
      tagsMax: 0,
      send: (write, references) => callGrpc(etcdPort.address, etcdRequest(write, references)),
    },
    gateway: {
      kinds: BOTH,
      isEtcd: true,
      tagsMax: 0,
      async send(write, references) {
        const [path, message] = etcdRequest(write, references);
        const { request: type, routes } = METHODS[path];
        const body = JSON.stringify(toJson(type, message));
        const response = await fetch(`http://${etcdPort.address}/v3${routes[0]}`, {
          method: "POST",
          body,
        });
        const { code = 0, message: text } = await response.json();
        return grpcOutcome(code, text);
      },
    },
  };
  const close = () => Promise.all([apiPort.stop(0), etcdPort.stop(0)]);
  return { close, internalErrors, request, senders };
}
