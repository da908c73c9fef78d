/** Requests within the limits whose stored form could be many times their size. */
import { type ClientHost, endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { defaultStoreLimits } from "../../../src/store/limits";
import { REQUEST_LIMITS, RESPONSES } from "../check-names";
import type { Run } from "../run";
import { ADMIN_TOKEN } from "./programs";

/** How their successes are counted among the outcomes of a run. */
export const AMPLIFIED_OUTCOMES = {
  tags: "applied with a list of tags",
  session: "applied in a session above a snapshot block",
} as const;

const TAGGED_KEY = "limit/tagged";
const TAGS = 128;
const TIMEOUT_MS = 3000;

export interface AmplifiedWrite {
  readonly amplifies: keyof typeof AMPLIFIED_OUTCOMES;
}

/** Sends one request without retries. A limit must not refuse it. */
async function send(
  run: Run,
  host: ClientHost,
  node: SimulatedNode,
  path: string,
  init: RequestInit,
) {
  const headers = { ...init.headers, authorization: `Bearer ${ADMIN_TOKEN}` };
  const url = `${endpointOf(node)}${path}?timeout=${TIMEOUT_MS}ms`;
  const response = await host.surroundings.fetch(url, { method: "POST", ...init, headers });
  const { status } = response;
  const text = await response.text();
  if (status === 400 || status === 413)
    run.cluster.violate(REQUEST_LIMITS, `${path} is refused: ${text}`);
  return { body: JSON.parse(text), status };
}

/** Writes the largest value with the longest `If-Match` list, which may lack the key's revision. */
async function writeWithTags(
  run: Run,
  host: ClientHost,
  node: SimulatedNode,
  id: number,
): Promise<void> {
  const { clients, cluster, keyClients, order, programs } = run;
  const { revision } = await programs.client(host, node).set(TAGGED_KEY, `first ${id}`);
  const first = host.random.chance(0.75)
    ? Math.max(1, revision - host.random.whole(0, TAGS - 1))
    : revision + 1;
  const isListed = (at: number) => at >= first && at < first + TAGS;
  const value = `tagged ${id}`.padEnd(keyClients.limits.requestBytesMax, ".");
  const { body, status } = await send(run, host, node, `/v1/kv/${TAGGED_KEY}`, {
    method: "PUT",
    body: value,
    headers: {
      "content-type": "text/plain",
      "if-match": Array.from({ length: TAGS }, (_, at) => `"${first + at}"`).join(),
    },
  });
  const versionAt = (at: number) => order.model.versionAt(TAGGED_KEY, order.model.indexOf(at));
  const isCorrect =
    status === 200
      ? versionAt(body.revision).value === `text ${value}` &&
        isListed(versionAt(body.revision - 1).modRevision)
      : status !== 412 || !isListed(body.current_revision ?? 0);
  if (!isCorrect)
    cluster.violate(RESPONSES, `tags from ${first} on returned ${JSON.stringify(body)}`);
  if (status === 200) clients.count(AMPLIFIED_OUTCOMES.tags);
}

/** Fills slots of one session until it exceeds a block. A touch stores its result, but no key. */
async function fillSession(run: Run, host: ClientHost, node: SimulatedNode): Promise<void> {
  const { clients, cluster, keyClients, programs } = run;
  const { body, status } = await send(run, host, node, "/v1/sessions", {});
  if (status !== 200) return;
  const { txnOperationsMax } = keyClients.limits;
  const then = Array.from({ length: txnOperationsMax }, (_, at) => ({
    touch: `absent/${at}`,
    ttl: "1s",
  }));
  const { snapshotBlockBytesMax } = { ...defaultStoreLimits, ...cluster.recipe.storeLimits };
  // A result takes eight bytes for each operation, and more than 50 for the rest.
  const slots = Math.ceil(snapshotBlockBytesMax / (8 * txnOperationsMax + 50));
  const client = programs.client(host, node);
  const write = (slot: number) =>
    client.txn({ then }, { idempotencyKey: `${body.session}.${slot}.1` });
  const responses = await Promise.all(Array.from({ length: slots }, (_, slot) => write(slot)));
  clients.count(AMPLIFIED_OUTCOMES.session);
  await host.sleep(1000);
  const slot = host.random.whole(0, slots - 1);
  const [retried, original] = [await write(slot), responses[slot]].map((one) =>
    JSON.stringify(one),
  );
  if (retried !== original)
    cluster.violate(RESPONSES, `a retry returned ${retried}, not ${original}`);
}

/** Starts the program of the action `id`. */
export function startAmplifiedWrite(
  run: Run,
  node: SimulatedNode,
  { amplifies }: AmplifiedWrite,
  id: number,
): void {
  run.programs.start(`amplified-${amplifies}`, (host) =>
    amplifies === "tags" ? writeWithTags(run, host, node, id) : fillSession(run, host, node),
  );
}
