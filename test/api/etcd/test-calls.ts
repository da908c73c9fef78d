/** Calls etcd's API on a simulated node. Requests may omit fields. */
import type { Calls } from "../../../src/api/etcd/calls";
import { decode, encode } from "../../../src/api/etcd/protocol/binary";
import type { Draft, MessageName } from "../../../src/api/etcd/protocol/messages";
import { METHODS } from "../../../src/api/etcd/protocol/methods";
import { etcdCalls } from "../../../src/api/etcd/service";
import { type CallContext, GrpcError } from "../../../src/api/grpc/calls";
import type { Rights } from "../../../src/model/account";
import { startService, type TestApiOptions } from "../rest/test-api";

type Methods = typeof METHODS;
type RequestOf<M extends keyof Methods> = Draft<Methods[M]["request"]>;
type ResponseOf<M extends keyof Methods> = Draft<Methods[M]["response"]>;
type UnaryPath = {
  [M in keyof Methods]: Methods[M]["kind"] extends "unary" ? M : never;
}[keyof Methods];

export const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");
export const textOf = (value: Uint8Array | undefined): string =>
  Buffer.from(value ?? []).toString("latin1");

/** Fills in the missing fields of a request, as the decoder would. */
export const complete = <N extends MessageName>(name: N, draft: Draft<N>) =>
  decode(name, encode(name, draft));

export const contextOf = (signal = new AbortController().signal): CallContext => ({
  metadata: new Map(),
  signal,
  deadlineMs: null,
  certificateName: null,
  abort() {},
  whenSent: (callback) => callback(),
});

export function testEtcd(options: TestApiOptions = {}) {
  const { internalErrors, node, service } = startService(options);
  const calls: Calls = etcdCalls(service);
  const call = async <M extends UnaryPath>(
    path: M,
    request: RequestOf<M>,
    context = contextOf(),
  ): Promise<ResponseOf<M>> => {
    const response = calls[path] as (
      request: unknown,
      context: CallContext,
    ) => Promise<ResponseOf<M>>;
    return response(complete(METHODS[path].request, request), context);
  };
  /** Returns the error of a failing call, such as `3 etcdserver: key is not provided`. */
  const refusal = async <M extends UnaryPath>(
    path: M,
    request: RequestOf<M>,
    context = contextOf(),
  ): Promise<string> => {
    try {
      await call(path, request, context);
      return "none";
    } catch (error) {
      if (error instanceof GrpcError) return `${error.code} ${error.message}`;
      throw error;
    }
  };
  const put = (key: string, value = "", more: Draft<"PutRequest"> = {}) =>
    call("/etcdserverpb.KV/Put", { key: bytes(key), value: bytes(value), ...more });
  const range = (key: string, end = "", more: Draft<"RangeRequest"> = {}) =>
    call("/etcdserverpb.KV/Range", { key: bytes(key), range_end: bytes(end), ...more });
  const txn = (request: Draft<"TxnRequest">) => call("/etcdserverpb.KV/Txn", request);
  /** Adds users with the password "secret" and enables authentication. Returns a root token. */
  const enableAuth = async (users: Readonly<Record<string, Partial<Rights>>> = {}) => {
    const send = (request) => service.call({}, request, { timeoutMs: 1000 });
    for (const [name, some] of Object.entries(users)) {
      const rights = { read: [], write: [], cluster: "none", ...some };
      const authMethod = { kind: "password", password: "secret" };
      await send({ kind: "addAccount", name, rights, authMethod });
    }
    return (await send({ kind: "enableAuth", administrator: "admin" })).administrator?.token;
  };
  return { enableAuth, service, internalErrors, node, calls, call, put, range, refusal, txn };
}

/** Formats a key as `a=1 c2 m3 v2`: key, value, create revision, mod revision and version. */
export function kvText(kv: Draft<"KeyValue"> | null | undefined): string {
  if (!kv) return "none";
  const { create_revision, mod_revision, version } = kv;
  return `${textOf(kv.key)}=${textOf(kv.value)} c${create_revision} m${mod_revision} v${version}`;
}
export const kvTexts = (kvs: readonly Draft<"KeyValue">[] | undefined): readonly string[] =>
  (kvs ?? []).map(kvText);
