/** Transactions over many keys, and what is kept of the past. */
import { Elysia } from "elysia";
import { revision } from "../../model/types";
import { readJsonBody, readTxnBody } from "../http/bodies";
import { callOptions, requestState } from "../http/requests";
import { CompactBody, HistoryQuery, TimeoutQuery } from "../request-schemas";
import { CompactAnswer, changeProblems, keyReadProblems, Problem, writeProblems } from "../schemas";
import { HistoryAnswer } from "./history-schemas";
import type { KeyAnswers } from "./responses";
import { TxnAnswer, TxnDescription } from "./txn-schemas";

const tags = ["Keys"];
const { 412: _, ...txnProblems } = writeProblems;

export const historyRoutes = (keys: KeyAnswers) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .post(
      "/v1/txn",
      ({ credentials, request, query }) =>
        keys.transact({ credentials, request, query }, () => readTxnBody(request, keys.clock)),
      {
        // As with `POST /set`.
        parse: "none",
        body: TxnDescription,
        query: TimeoutQuery,
        response: { 200: TxnAnswer, ...txnProblems, 507: Problem },
        detail: {
          summary: "Change and read many keys at one revision, or nothing",
          description: "Where all conditions of `if` hold, `then` is done, else `else`.",
          tags,
        },
      },
    )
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
