/** Adjusts the state of a client, so that a short test reaches what takes a program much longer. */
import type { Client } from "../../src/client";
import type { Calls } from "../../src/client/calls/calls";
import type { Sessions, SessionTuning } from "../../src/client/calls/sessions";

const sharedOf = (client: Client) =>
  Reflect.get(client, "shared") as { calls: Calls; sessions: Sessions };

/** Occupies the client's one dedicated stream, so that even a lone watch or lock wait is shared. */
export function shareAllStreams(client: Client): Client {
  Object.assign(sharedOf(client).calls.longRequests, { dedicated: new AbortController().signal });
  return client;
}

/** Lets the client open a batch stream as soon as a node has announced it. */
export function streamEarly(client: Client): Client {
  const { streams } = Reflect.get(sharedOf(client).calls, "senders").batches.current;
  if (streams) streams.requestsBeforeOpening = 0;
  return client;
}

/** Makes the node decline the client's streamed gets of values above `bytes`. */
export function declineGetsAbove(client: Client, bytes: number): Client {
  const { streams } = Reflect.get(sharedOf(client).calls, "senders").batches.current;
  if (streams) streams.getBytesMax = bytes;
  return client;
}

export const isStreaming = (client: Client): boolean =>
  sharedOf(client).calls.supportOf().batchStream.state === "works";

/** Changes when the client opens and leaves sessions. */
export function tuneSessions(
  client: Client,
  { reopenDelayMs, ...tuning }: Partial<SessionTuning & { reopenDelayMs: number }>,
): Client {
  const { calls, sessions } = sharedOf(client);
  Object.assign(sessions.tuning, tuning);
  if (reopenDelayMs === undefined) return client;
  for (const endpoint of calls.endpoints.all) {
    Object.assign(calls.supportOf(endpoint).sessions, { recheckMs: reopenDelayMs });
  }
  return client;
}
