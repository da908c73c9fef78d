/** The route that streams changes of keys. */
import { Elysia } from "elysia";
import { connectionClosed, invalidRequest } from "../../../model/errors";
import { type KeySpan, spanOfPrefix } from "../../../model/txn";
import { type Revision, revision } from "../../../model/types";
import type { WatchMessage } from "../../../model/watch";
import type { Service } from "../../service/service";
import { prefixFromText } from "../../service/validation";
import type { Replies } from "../http/replies";
import { callOptions, parseQuery, requestState } from "../http/requests";
import { EVENT_STREAM, EVENTS } from "../http/server-events";
import { readKey } from "../keys/json";
import { WatchQuery } from "../request-schemas";
import { keyReadProblems } from "../schemas";
import { encodedMessage, type WatchStreams } from "./streams";

export const watchRoutes = (service: Service, streams: WatchStreams, replies: Replies) =>
  new Elysia({ normalize: false }).decorate(requestState).get(
    "/v1/watch",
    async ({ credentials, query, request }) => {
      const { from, previous: wantsPrevious = false } = query;
      const resumeFrom = readResumeRevision(request);
      const watchRequest = {
        spans: readSpans(request.url, query.key_encoding),
        from: resumeFrom ?? (from === undefined ? null : revision(from)),
        wantsPrevious,
      };
      const options = callOptions(query);
      // A HEAD response gets no body, because Elysia would read the endless stream to its end.
      if (request.method === "HEAD") return replies.body(null, EVENTS);
      const body = await streams.open<WatchMessage>({
        credentials,
        encode: (message) => encodedMessage(message, wantsPrevious),
        begin: (sink, onBehind) =>
          service.call(credentials, { kind: "watch", ...watchRequest, sink, onBehind }, options),
      });
      if (!request.signal.aborted) return replies.body(body, EVENTS);
      await body.cancel();
      throw connectionClosed("watch");
    },
    { query: WatchQuery, detail: watchDetail },
  );

/** Parses the query itself, because Elysia keeps only the last value of a repeated parameter. */
function readSpans(url: string, encoding: "base64" | undefined): readonly KeySpan[] {
  const query = parseQuery(url);
  const readPrefix = (text: string) =>
    encoding === undefined ? prefixFromText(text) : readKey(text, encoding);
  return [
    ...query.getAll("key").map((text) => ({ key: readKey(text, encoding), end: null })),
    ...query.getAll("prefix").map((text) => spanOfPrefix(readPrefix(text))),
  ];
}

/** Returns the revision after the last one that a reconnecting client received. */
function readResumeRevision(request: Request): Revision | null {
  const id = request.headers.get("last-event-id");
  if (id === null || id === "") return null;
  const parsedId = Number(id);
  if (/^\d+$/.test(id) && Number.isSafeInteger(parsedId + 1)) return revision(parsedId + 1);
  throw invalidRequest("Last-Event-ID must be a revision, as in the id of a watch event");
}

/** Written by hand, because a response schema would declare the response as JSON. */
const watchDetail = {
  summary: "Watch keys for changes",
  description:
    "Streams server-sent events. A `change` event (schema `WatchedRevision`) has the changes of " +
    "one revision, and that revision as its `id`. `Last-Event-ID` resumes after it on any node. " +
    "Every 5 s, `progress` confirms that all changes up to its revision were sent. `end` gives " +
    "the reason why the node closes the stream.",
  tags: ["Keys"],
  responses: {
    200: {
      description: "The stream.",
      content: {
        [EVENT_STREAM]: {
          schema: { type: "string" as const },
          example:
            'id: 1\nevent: progress\ndata: {"revision":1}\n\nid: 2\nevent: change\n' +
            'data: {"revision":2,"events":[{"type":"delete","key":"name","mod_revision":2}]}\n\n',
        },
      },
    },
    ...Object.fromEntries(
      Object.keys(keyReadProblems).map((status) => [status, { description: "An error." }]),
    ),
  },
};
