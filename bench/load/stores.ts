/** The client libraries behind one interface. All of them use their default options. */
import type { Etcd3, IRequestOp, IResponseOp } from "etcd3";
import { type ClientChoice, loadBalsa } from "./protocol";

export interface Store {
  set(key: string, value: string): Promise<unknown>;
  /** Returns null if the key does not exist. */
  get(key: string): Promise<unknown>;
}

/** Batching by hand: the calls of one turn of the event loop are sent as one transaction. */
export function gathered(kv: Pick<Etcd3["kv"], "txn">): Store {
  let open: { requests: IRequestOp[]; responses: Promise<IResponseOp[]> } | null = null;
  const send = async (requests: IRequestOp[]): Promise<IResponseOp[]> => {
    await new Promise((resolve) => setImmediate(resolve));
    open = null;
    return (await kv.txn({ success: requests })).responses;
  };
  const call = async (request: IRequestOp): Promise<IResponseOp | undefined> => {
    if (open === null) {
      const requests: IRequestOp[] = [];
      open = { requests, responses: send(requests) };
    }
    const at = open.requests.push(request) - 1;
    return (await open.responses)[at];
  };
  return {
    set: (key, value) =>
      call({ request_put: { key: Buffer.from(key), value: Buffer.from(value) } }),
    async get(key) {
      const response = await call({ request_range: { key: Buffer.from(key) } });
      return response?.response_range.kvs[0]?.value.toString() ?? null;
    },
  };
}

export async function connect(choice: ClientChoice): Promise<Store> {
  if (choice.library === "balsa") return (await loadBalsa(choice.root, choice.urls))();
  if (choice.library === "redis") {
    const { Redis } = await import("ioredis");
    return new Redis(choice.urls[0] ?? "");
  }
  const { Etcd3 } = await import("etcd3");
  const etcd = new Etcd3({ hosts: [...choice.urls] });
  if (choice.library === "etcd3, gathered") return gathered(etcd.kv);
  return {
    set: (key, value) => etcd.put(key).value(value).exec(),
    get: (key) => etcd.get(key).string(),
  };
}
