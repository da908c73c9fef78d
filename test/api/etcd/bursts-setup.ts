/** What the quick and the slow tests of `bursts` share. */
import { messageMemory } from "../../../src/api/etcd/message-memory";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { CreditPool } from "../../../src/api/grpc/h2/intake";
import { FrameClient } from "../grpc/frame-client";
import { PacedClient } from "../grpc/paced-client";
import { testEtcd } from "./test-calls";

export const BUDGET_BYTES = 200_000;
const ROUNDS_MAX = 5_000;
const MEMORY_BUDGETS = /^(medium|large)_/;
export const key = Buffer.from("k");
export const get = encode("RangeRequest", { key });

export const times = <T>(count: number, make: (at: number) => T) =>
  Array.from({ length: count }, (_, at) => make(at));

export function bursting(limits = {}, pool = new CreditPool(), nodes = 1) {
  const etcd = testEtcd({ nodes, limits: { largeBytesMax: BUDGET_BYTES, ...limits } });
  const clients: PacedClient[] = [];
  const peaks: Record<string, number> = {};
  const budgets = () =>
    etcd.node.handle.status.budgets().filter(({ name }) => MEMORY_BUDGETS.test(name));
  const used = (name: string) => budgets().find((one) => one.name === name).used;
  const connect = (options = {}) => {
    const memory = messageMemory(etcd.service);
    const frames = new FrameClient(etcd.calls, memory, `client-${clients.length}`, undefined, pool);
    clients.push(new PacedClient(frames, options));
    return clients.at(-1);
  };
  const exchange = async (rounds = 1) => {
    for (let round = 0; round < rounds; round++) {
      await Promise.all(clients.map((client) => client.exchange()));
      for (const { name, used } of budgets()) peaks[name] = Math.max(peaks[name] ?? 0, used);
    }
  };
  // Virtual time advances in each turn of the event loop, so a real pause could expire the calls.
  const runUntil = async (isDone: () => boolean) => {
    for (let round = 0; round < ROUNDS_MAX; round++) if (await exchange().then(isDone)) return;
    throw new Error(`gave up waiting for ${isDone}`);
  };
  const finish = (...some: PacedClient[]) => runUntil(() => some.every(({ isDone }) => isDone));
  const isIdle = () => budgets().every((budget) => budget.used === 0);
  return { ...etcd, connect, exchange, finish, isIdle, peaks, pool, runUntil, used };
}

export const statusesOf = (...clients: PacedClient[]) => [
  ...new Set(clients.flatMap(({ calls }) => calls.map(({ status }) => status))),
];
