/** Adjusts the state of a client, so that a short test reaches what takes a program much longer. */
import type { Client } from "../../src/client";
import type { Sessions, SessionTuning } from "../../src/client/calls/sessions";

const sharedOf = (client: Client) =>
  Reflect.get(client, "shared") as { calls: { longRequests: object }; sessions: Sessions };

/** Occupies the client's one dedicated stream, so that even a lone watch or lock wait is shared. */
export function shareAllStreams(client: Client): Client {
  Object.assign(sharedOf(client).calls.longRequests, { dedicated: new AbortController().signal });
  return client;
}

/** Changes when the client opens and leaves sessions. */
export function tuneSessions(client: Client, tuning: Partial<SessionTuning>): Client {
  Object.assign(sharedOf(client).sessions.tuning, tuning);
  return client;
}
