/** The history of keys, and its compaction. */
import { Elysia } from "elysia";
import { revision } from "../../model/types";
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
    .get("/v1/history", ({ credentials, query }) => keys.history(credentials, query), {
      query: HistoryQuery,
      response: { 200: HistoryAnswer, ...keyReadProblems },
      detail: { summary: "The changes of a key that are kept, newest first", tags },
    })
    .post(
      "/v1/compact",
      ({ body, credentials, query }) =>
        keys.compact(credentials, revision(body.revision), callOptions(query)),
      {
        parse: ({ request }) => readJsonBody(request, keys.clock),
        body: CompactBody,
        query: TimeoutQuery,
        response: { 200: CompactAnswer, 410: Problem, ...changeProblems },
        detail: { summary: "Forget what only reads before a revision can see", tags },
      },
    );
