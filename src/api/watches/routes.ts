/** Changes of keys as they come about. */
import { Elysia } from "elysia";
import { invalidRequest } from "../../model/errors";
import { type KeySpan, spanOfPrefix } from "../../model/txn";
import { type Revision, revision } from "../../model/types";
import type { WatchMessage } from "../../model/watch";
import type { Service } from "../../service/service";
import { prefixFromText } from "../../service/validation";
import type { Replies } from "../http/replies";
import { callOptions, queryOf, requestState } from "../http/requests";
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
      const heard = heardLast(request);
      const wanted = {
        spans: spansOf(request.url, query.key_encoding),
        from: heard ?? (from === undefined ? null : revision(from)),
        wantsPrevious,
      };
      const options = callOptions(query);
      // Elysia reads the body of an answer to HEAD to its end, which a stream does not have.
      if (request.method === "HEAD") return replies.body(null, EVENTS);
      const body = await streams.open<WatchMessage>({
        encode: (message) => encodedMessage(message, wantsPrevious),
        begin: (sink) => service.call(credentials, { kind: "watch", ...wanted, sink }, options),
      });
      return replies.body(body, EVENTS);
    },
    { query: WatchQuery, detail: watchDetail },
  );

/** Elysia would keep only the last of several. */
function spansOf(url: string, encoding: "base64" | undefined): readonly KeySpan[] {
  const query = queryOf(url);
  const prefixOf = (text: string) =>
    encoding === undefined ? prefixFromText(text) : readKey(text, encoding);
  return [
    ...query.getAll("key").map((text) => ({ key: readKey(text, encoding), end: null })),
    ...query.getAll("prefix").map((text) => spanOfPrefix(prefixOf(text))),
  ];
}

/** The revision behind the last one that a client received before its stream broke. */
function heardLast(request: Request): Revision | null {
  const id = request.headers.get("last-event-id");
  if (id === null || id === "") return null;
  const heard = Number(id);
  if (/^\d+$/.test(id) && Number.isSafeInteger(heard + 1)) return revision(heard + 1);
  throw invalidRequest("Last-Event-ID must be the id of an event of a watch: a revision");
}

/** Written out, because a response schema would make the answer JSON. */
const watchDetail = {
  summary: "Follow the changes of keys",
  description:
    "Server-sent events. `change` has all that one revision changed of the keys, in the schema " +
    "`WatchedRevision`; its `id` is the revision, and `Last-Event-ID` resumes behind it on any " +
    "node. `progress` says every 5 s that nothing up to its revision is missing, and `end` why " +
    "the node ends the stream.",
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
      Object.keys(keyReadProblems).map((status) => [status, { description: "A problem." }]),
    ),
  },
};
