/** Routes for a node's committed log, snapshots and backups. */

import { Elysia } from "elysia";
import { chunkStream } from "../../../base/streams";
import { isValidName, nameRule } from "../../../model/account";
import { invalidRequest } from "../../../model/errors";
import { LOG_ITEMS_DEFAULT } from "../../../model/limits";
import type { LogQuery as Query } from "../../../model/log";
import { spanOfPrefix } from "../../../model/txn";
import { logIndex } from "../../../model/types";
import type { Service } from "../../service/service";
import { keyFromText, prefixFromText } from "../../service/validation";
import { type Replies, readMetadata } from "../http/replies";
import { callOptions, readConsistency, readRevision, requestState } from "../http/requests";
import { nextTurn } from "../http/streams";
import { LogQuery, ReadQuery, TimeoutQuery } from "../request-schemas";
import { anyProblems, Problem, readProblems, responseJson, SnapshotAnswer } from "../schemas";
import { logJson } from "./log-json";
import { LogAnswer } from "./log-schemas";

export const storageRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/log",
      async ({ credentials, query }) => {
        const options = callOptions(query);
        // A page can be 4 MiB, so let other work run first.
        await nextTurn(service.clock);
        const request = { kind: "log", ...readLogQuery(query) } as const;
        return replies.json(logJson(await service.call(credentials, request, options)));
      },
      {
        query: LogQuery,
        response: { 200: LogAnswer, 410: Problem, ...anyProblems },
        detail: { summary: "List this node's committed log entries", tags: ["Cluster"] },
      },
    )
    .post(
      "/v1/snapshot",
      async ({ credentials, query }) => {
        const snapshot = await service.call(credentials, { kind: "snapshot" }, callOptions(query));
        const { byteLength: bytes, lastIndex: index, lastTerm: term } = snapshot;
        const node = service.node.status.vitals().id;
        return replies.json(responseJson(SnapshotAnswer, { node, index, term, bytes }));
      },
      {
        query: TimeoutQuery,
        response: { 200: SnapshotAnswer, ...anyProblems, 504: Problem, 507: Problem },
        detail: {
          summary: "Take a snapshot on this node",
          description:
            "Returns the snapshot once it is durable. If nothing was applied since the last " +
            "snapshot, returns that one.",
          tags: ["Cluster"],
        },
      },
    )
    .get(
      "/v1/backup",
      async ({ credentials, query }) => {
        const consistency = readConsistency(query);
        const request = { kind: "backup", consistency, revision: readRevision(query) } as const;
        const backup = await service.call(credentials, request, callOptions(query));
        const name = `balsa-${backup.revision}.backup`;
        return replies.body(chunkStream(backup, service.clock), {
          type: "application/octet-stream",
          revision: backup.revision,
          headers: {
            ...readMetadata(backup, consistency).headers,
            "Content-Disposition": `attachment; filename="${name}"`,
          },
        });
      },
      { query: ReadQuery, detail: backupDetail },
    );

/** Written by hand, because a response schema would declare the response as JSON. */
const backupDetail = {
  summary: "Download a consistent backup of the whole store",
  description:
    "Returns a file for `--restore`, which creates a new cluster. It contains every write that " +
    "was acknowledged before the request, or the keys as they were at `revision`. `timeout` " +
    "limits the wait for the first byte. With `consistency=stale`, it needs no quorum and may " +
    "lack acknowledged writes.",
  tags: ["Cluster"],
  responses: {
    200: {
      description: "The backup file.",
      content: { "application/octet-stream": { schema: { type: "string" as const } } },
    },
    ...Object.fromEntries(
      [...Object.keys(readProblems), 410].map((status) => [status, { description: "An error." }]),
    ),
  },
};

/** Throws `invalid_request`. */
function readLogQuery(query: (typeof LogQuery)["static"]): Query {
  const { account, from, key, limit = LOG_ITEMS_DEFAULT, prefix, reverse } = query;
  if (key !== undefined && prefix !== undefined) {
    throw invalidRequest("specify either key or prefix");
  }
  if (account !== undefined && !isValidName(account)) throw invalidRequest(nameRule("an account"));
  const ofPrefix = prefix === undefined ? undefined : spanOfPrefix(prefixFromText(prefix));
  return {
    from: from === undefined ? null : logIndex(from),
    limit,
    isReverse: reverse,
    keys: key === undefined ? ofPrefix : { key: keyFromText(key), end: null },
    account,
    revision: readRevision(query) ?? undefined,
  };
}
