/**
 * Plain HTTP requests, and a proxy that delivers a request again, possibly after its successors.
 */
import { type ClientHost, endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { Run } from "../run";
import { ADMIN_TOKEN } from "./programs";

const COPY_DELAYS_MS = [1, 30, 300, 2000];

export interface Post {
  readonly path: string;
  readonly body: string;
  readonly idempotencyKey: string | null;
  readonly timeoutMs: number;
}

export interface Reply {
  readonly status: number;
  readonly body: ReturnType<typeof JSON.parse>;
}

/** Returns null if no response arrives. */
export async function post(
  { surroundings }: ClientHost,
  node: SimulatedNode,
  { body, idempotencyKey, path, timeoutMs }: Post,
): Promise<Reply | null> {
  const aborter = new AbortController();
  const clearTimer = surroundings.after(timeoutMs, () => aborter.abort());
  const headers = {
    authorization: `Bearer ${ADMIN_TOKEN}`,
    "content-type": "application/json",
    ...(idempotencyKey !== null && { "idempotency-key": idempotencyKey }),
  };
  const init = { method: "POST", headers, body, signal: aborter.signal };
  const response = await surroundings.fetch(endpointOf(node) + path, init).catch(() => null);
  clearTimer();
  return response && { status: response.status, body: JSON.parse(await response.text()) };
}

/**
 * The copy outlives its sender, and nothing reads its response. It is a fault, so it ends with
 * them.
 */
export function sendCopy(run: Run, { random }: ClientHost, request: Post, delayMs?: number): void {
  const { programs } = run;
  run.later(delayMs ?? random.exponential(random.pick(COPY_DELAYS_MS)), () => {
    programs.runOn(programs.proxy, async (proxy) => {
      await post(proxy, programs.anyNode(proxy), request);
    });
  });
}

/** Reports each request with which a client on this host ends or claims jobs. */
export function onWorkRequest({ surroundings }: ClientHost, listener: (copy: Post) => void): void {
  const { duplex, fetch } = surroundings;
  const tap = (sent: unknown) => {
    for (const line of `${sent}`.split("\n").filter((one) => one.startsWith('{"work":'))) {
      const body = JSON.stringify({ ...JSON.parse(line), timeout: undefined });
      listener({ path: "/v1/jobs/work", body, idempotencyKey: null, timeoutMs: 3000 });
    }
  };
  const tapped: Partial<ClientHost["surroundings"]> = {
    fetch(url, init) {
      tap(init.body);
      return fetch(url, init);
    },
    ...(duplex && {
      duplex: {
        ...duplex,
        open(...request) {
          const stream = duplex.open(...request);
          const write = (text: string) => {
            tap(text);
            stream.write(text);
          };
          return { ...stream, write };
        },
      },
    }),
  };
  Object.assign(surroundings, tapped);
}
