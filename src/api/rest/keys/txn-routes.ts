/** The route for multi-key transactions. */
import { Elysia } from "elysia";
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
      ({ credentials, request, query }) => keys.transact({ credentials, request, query }),
      {
        // The handler reads the body itself, for the same reasons as in `POST /set`.
        parse: "none",
        body: TxnDescription,
        query: TimeoutQuery,
        response: { 200: TxnAnswer, ...txnProblems, 507: Problem },
        detail: {
          summary: "Read and write several keys atomically",
          description: "Runs `then` if all conditions in `if` hold, and `else` otherwise.",
          tags: ["Keys"],
        },
      },
    );
