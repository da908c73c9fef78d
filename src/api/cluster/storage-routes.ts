/** Routes for a node's committed log, snapshots and backups. */

import { Elysia } from "elysia";
import { decodeEntryCommand } from "../../codec/entries";
import type { Command } from "../../model/command";
import { LOG_BYTES_MAX, LOG_ITEMS_DEFAULT } from "../../model/limits";
import type { EntryOutcome, LogPage } from "../../model/request";
import { findSingleWrite } from "../../model/single-key";
import { type LogEntry, logIndex } from "../../model/types";
import type { Service } from "../../service/service";
import { type Replies, readMetadata } from "../http/replies";
import { callOptions, readConsistency, readRevision, requestState } from "../http/requests";
import { chunkStream, nextTurn } from "../http/streams";
import { displayKey, keyMember, valueMembers } from "../keys/json";
import { LogQuery, ReadQuery, TimeoutQuery } from "../request-schemas";
import {
  anyProblems,
  LogAnswer,
  Problem,
  readProblems,
  responseJson,
  SnapshotAnswer,
} from "../schemas";

export const storageRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/log",
      async ({ credentials, query }) => {
        const options = callOptions(query);
        // A page can be 4 MiB, so let other work run first.
        await nextTurn(service.clock);
        const from = query.from === undefined ? null : logIndex(query.from);
        const request = { kind: "log", from, limit: query.limit ?? LOG_ITEMS_DEFAULT } as const;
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

function logJson({ commitIndex, entries: found, from, outcomes }: LogPage): string {
  const entries = withinBytes(found);
  const next = (entries.at(-1)?.index ?? from - 1) + 1;
  const items = entries.map((entry, at) => entryJson(entry, outcomes[at] ?? null));
  return `{"items":[${items.join(",")}],"next_from":${next},"commit_index":${commitIndex}}`;
}

/** Returns the leading entries that fit on a page, and always at least one. */
function withinBytes(entries: readonly LogEntry[]): readonly LogEntry[] {
  let bytes = 0;
  const end = entries.findIndex(({ record }, at) => {
    bytes += record.byteLength;
    return at > 0 && bytes > LOG_BYTES_MAX;
  });
  return end < 0 ? entries : entries.slice(0, end);
}

function entryJson(entry: LogEntry, outcome: EntryOutcome | null): string {
  const position = `"index":${entry.index},"term":${entry.term}`;
  return `{${position},${contentMembers(entry)},${outcomeMembers(outcome)}}`;
}

function contentMembers(entry: LogEntry): string {
  switch (entry.kind) {
    case "noop":
      return '"command":"NOOP","key":null,"value":null';
    case "configuration":
      return '"command":"CONFIG","key":null,"value":null';
    case "command":
      return commandMembers(decodeEntryCommand(entry));
  }
}

function outcomeMembers(outcome: EntryOutcome | null): string {
  if (outcome === null) return '"took_effect":null,"reason":null';
  if (outcome === "effective") return '"took_effect":true,"reason":null';
  return `"took_effect":false,"reason":"${outcome}"`;
}

function commandMembers(command: Command): string {
  const write = command.op === "txn" ? findSingleWrite(command) : null;
  if (write === null) return `"command":"${COMMAND_NAMES[command.op]}","key":null,"value":null`;
  const value = write.op === "put" ? write.value : null;
  const name = JSON.stringify(`${value === null ? "DELETE" : "SET"} ${displayKey(write.key)}`);
  const members = value === null ? '"value":null' : valueMembers(value);
  return `"command":${name},${keyMember(write.key)},${members}`;
}

const COMMAND_NAMES = {
  txn: "TXN",
  compact: "COMPACT",
  raiseLevel: "LEVEL",
  finishRestore: "RESTORE",
  evictResults: "EVICT RESULTS",
  openSession: "OPEN SESSION",
  grant: "GRANT LEASE",
  renew: "RENEW LEASES",
  revoke: "REVOKE LEASES",
  expireKeys: "EXPIRE KEYS",
  access: "ACCOUNTS",
  alarm: "ALARM",
} as const;
