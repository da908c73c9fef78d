/** Transactions over many keys. */
import { Elysia } from "elysia";
import { readTxnBody } from "../http/bodies";
import { requestState } from "../http/requests";
import { TimeoutQuery } from "../request-schemas";
import { Problem, writeProblems } from "../schemas";
import type { KeyController } from "./controller";
import { TxnAnswer, TxnDescription } from "./txn-schemas";

const { 412: _, ...txnProblems } = writeProblems;

export const txnRoutes = (keys: KeyController) =>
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
          tags: ["Keys"],
        },
      },
    );
