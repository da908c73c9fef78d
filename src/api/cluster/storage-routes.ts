/** A node's committed log, its snapshots, and backups. */

import { Elysia } from "elysia";
import { decodeCommandIn } from "../../codec/entries";
import type { Command } from "../../model/command";
import { LOG_BYTES_MAX, LOG_ITEMS_DEFAULT } from "../../model/limits";
import type { EntryOutcome, LogPage } from "../../model/request";
import { singleWriteOf } from "../../model/single-key";
import { type LogEntry, logIndex } from "../../model/types";
import type { Service } from "../../service/service";
import type { Replies } from "../http/replies";
import { callOptions, requestState } from "../http/requests";
import { nextTurn, pieceStream } from "../http/streams";
import { keyMember, shownKey, valueMembers } from "../keys/json";
import { LogQuery, TimeoutQuery } from "../request-schemas";
import {
  answerJson,
  anyProblems,
  LogAnswer,
  Problem,
  readProblems,
  SnapshotAnswer,
} from "../schemas";

export const storageRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/log",
      async ({ credentials, query }) => {
        const options = callOptions(query);
        // A page may have 4 MiB.
        await nextTurn(service.clock);
        const from = query.from === undefined ? null : logIndex(query.from);
        const request = { kind: "log", from, limit: query.limit ?? LOG_ITEMS_DEFAULT } as const;
        return replies.json(logJson(await service.call(credentials, request, options)));
      },
      {
        query: LogQuery,
        response: { 200: LogAnswer, 410: Problem, ...anyProblems },
        detail: { summary: "This node's committed entries", tags: ["Cluster"] },
      },
    )
    .post(
      "/v1/snapshot",
      async ({ credentials, query }) => {
        const snapshot = await service.call(credentials, { kind: "snapshot" }, callOptions(query));
        const { byteLength: bytes, lastIndex: index, lastTerm: term } = snapshot;
        const node = service.node.status.vitals().id;
        return replies.json(answerJson(SnapshotAnswer, { node, index, term, bytes }));
      },
      {
        query: TimeoutQuery,
        response: { 200: SnapshotAnswer, ...anyProblems, 504: Problem, 507: Problem },
        detail: {
          summary: "Have this node take a snapshot now",
          description:
            "Answers with the newest snapshot once it is durable; the present one where nothing " +
            "was applied since.",
          tags: ["Cluster"],
        },
      },
    )
    .get(
      "/v1/backup",
      async ({ credentials, query }) => {
        const backup = await service.call(credentials, { kind: "backup" }, callOptions(query));
        const name = `balsa-${backup.revision}.backup`;
        return replies.body(pieceStream(backup, service.clock), {
          type: "application/octet-stream",
          revision: backup.revision,
          headers: { "Content-Disposition": `attachment; filename="${name}"` },
        });
      },
      { query: TimeoutQuery, detail: backupDetail },
    );

/** Written out, because a response schema would make the answer JSON. */
const backupDetail = {
  summary: "Everything, consistent at one revision",
  description:
    "A file for `--restore`, which founds a new cluster. Everything that was acknowledged " +
    "before the request is in it; `timeout` bounds the wait for its beginning.",
  tags: ["Cluster"],
  responses: {
    200: {
      description: "The file.",
      content: { "application/octet-stream": { schema: { type: "string" as const } } },
    },
    ...Object.fromEntries(
      Object.keys(readProblems).map((status) => [status, { description: "A problem." }]),
    ),
  },
};

function logJson({ commitIndex, entries: found, from, outcomes }: LogPage): string {
  const entries = withinBytes(found);
  const next = (entries.at(-1)?.index ?? from - 1) + 1;
  const items = entries.map((entry, at) => entryJson(entry, outcomes[at] ?? null));
  return `{"items":[${items.join(",")}],"next_from":${next},"commit_index":${commitIndex}}`;
}

/** The first entries that fit on a page, at least one. */
function withinBytes(entries: readonly LogEntry[]): readonly LogEntry[] {
  let bytes = 0;
  const end = entries.findIndex(({ record }, at) => {
    bytes += record.byteLength;
    return at > 0 && bytes > LOG_BYTES_MAX;
  });
  return end < 0 ? entries : entries.slice(0, end);
}

function entryJson(entry: LogEntry, outcome: EntryOutcome | null): string {
  const place = `"index":${entry.index},"term":${entry.term}`;
  return `{${place},${contentMembers(entry)},${outcomeMembers(outcome)}}`;
}

function contentMembers(entry: LogEntry): string {
  switch (entry.kind) {
    case "noop":
      return '"command":"NOOP","key":null,"value":null';
    case "configuration":
      return '"command":"CONFIG","key":null,"value":null';
    case "command":
      return commandMembers(decodeCommandIn(entry));
  }
}

function outcomeMembers(outcome: EntryOutcome | null): string {
  if (outcome === null) return '"took_effect":null,"reason":null';
  if (outcome === "effective") return '"took_effect":true,"reason":null';
  return `"took_effect":false,"reason":"${outcome}"`;
}

function commandMembers(command: Command): string {
  const write = command.op === "txn" ? singleWriteOf(command) : null;
  if (write === null) return `"command":"${COMMAND_NAMES[command.op]}","key":null,"value":null`;
  const value = write.op === "put" ? write.value : null;
  const name = JSON.stringify(`${value === null ? "DELETE" : "SET"} ${shownKey(write.key)}`);
  const members = value === null ? '"value":null' : valueMembers(value);
  return `"command":${name},${keyMember(write.key)},${members}`;
}

const COMMAND_NAMES = {
  txn: "TXN",
  compact: "COMPACT",
  raiseLevel: "LEVEL",
  finishRestore: "RESTORE",
  grant: "GRANT LEASE",
  renew: "RENEW LEASES",
  revoke: "REVOKE LEASES",
  access: "ACCOUNTS",
} as const;
