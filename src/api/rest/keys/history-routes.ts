/** Routes for key history and compaction. */
import { Elysia } from "elysia";
import { revision } from "../../../model/types";
import { readJsonBody } from "../http/bodies";
import { callOptions, requestState } from "../http/requests";
import { CompactBody, HistoryQuery, TimeoutQuery } from "../request-schemas";
import { CompactAnswer, changeProblems, keyReadProblems, Problem } from "../schemas";
import type { KeyController } from "./controller";
import { HistoryAnswer } from "./history-schemas";

const tags = ["Keys"];

export const historyRoutes = (keys: KeyController) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/history",
      ({ credentials, query, request }) => keys.history(credentials, query, request),
      {
        query: HistoryQuery,
        response: { 200: HistoryAnswer, ...keyReadProblems },
        detail: { summary: "List the retained changes of a key, newest first", tags },
      },
    )
    .post(
      "/v1/compact",
      ({ body, credentials, query }) =>
        keys.compact(credentials, revision(body.revision), callOptions(query)),
      {
        parse: ({ request }) => readJsonBody(request, keys.clock),
        body: CompactBody,
        query: TimeoutQuery,
        response: { 200: CompactAnswer, 410: Problem, ...changeProblems },
        detail: { summary: "Delete history older than a revision", tags },
      },
    );
