/** Keys under `/v1`. `POST /set` and `GET /get/{key}` are in `basic-routes.ts`. */
import { Elysia } from "elysia";
import { keyFromText } from "../../service/validation";
import { readValueBody } from "../http/bodies";
import { readLease, requestState } from "../http/requests";
import { KeyParams, ListQuery, ReadQuery, SetQuery, TimeoutQuery } from "../request-schemas";
import {
  DeleteAnswer,
  KeyValueAnswer,
  keyReadProblems,
  ListAnswer,
  NotModified,
  Problem,
  SetAnswer,
  writeProblems,
} from "../schemas";
import type { KeyController } from "./controller";
import { readPutTtl } from "./ttl";

export const kvRoutes = (keys: KeyController) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/kv/:key",
      ({ credentials, request, params, query }) =>
        keys.get({ credentials, request, params, query }, { withETag: true }),
      {
        params: KeyParams,
        query: ReadQuery,
        response: { 200: KeyValueAnswer, 304: NotModified, 404: Problem, ...keyReadProblems },
        detail: {
          summary: "Get a key with an `ETag`, as JSON or as the raw value",
          description: "With `Accept: application/octet-stream`, returns only the raw value.",
          tags: ["Keys"],
        },
      },
    )
    .put(
      "/v1/kv/:key",
      ({ credentials, request, query, params }) =>
        keys.set({ credentials, request, query }, async (memory) => ({
          key: keyFromText(params.key),
          value: await readValueBody(request, keys.clock, memory),
          lease: query.lease === undefined ? undefined : readLease(query.lease),
          ttl: readPutTtl({ ttl: query.ttl, keep_ttl: query.keep_ttl === "true" }),
        })),
      {
        params: KeyParams,
        query: SetQuery,
        response: { 200: SetAnswer, 404: Problem, ...writeProblems, 507: Problem },
        detail: {
          summary: "Set a key to the request body",
          tags: ["Keys"],
          requestBody: {
            description: "Stored as JSON, text or bytes, depending on the content type.",
            required: true,
            content: {
              "application/json": { schema: {} },
              "text/plain": { schema: { type: "string" } },
              // Bytes need no schema. With one, generators that choose the content type by the
              // body's class fail, because a JSON value can have any class.
              "application/octet-stream": {},
            },
          },
        },
      },
    )
    .delete(
      "/v1/kv/:key",
      ({ credentials, request, query, params }) =>
        keys.delete({ credentials, request, query }, params.key),
      {
        params: KeyParams,
        query: TimeoutQuery,
        response: { 200: DeleteAnswer, ...writeProblems },
        detail: { summary: "Delete a key; `deleted` is false if it did not exist", tags: ["Keys"] },
      },
    )
    .get("/v1/kv", ({ credentials, query, request }) => keys.list(credentials, query, request), {
      query: ListQuery,
      response: { 200: ListAnswer, ...keyReadProblems },
      detail: { summary: "List keys in byte order", tags: ["Keys"] },
    });
