/** Serializes a page of the log. */
import type { Command } from "../../../model/command";
import type { ChangedKey, LogItem, LogOperation, LogPage } from "../../../model/log";
import { findSingleWrite } from "../../../model/single-key";
import type { KeySpan } from "../../../model/txn";
import type { Configuration, Member } from "../../../model/types";
import { isPrefix } from "../../../model/watch";
import { displayKey, keyMember, timeMember, valueMembers } from "../keys/json";

export function logJson({ commitIndex, firstIndex, items, nextFrom, unchecked }: LogPage): string {
  return (
    `{"items":[${items.map(itemJson).join()}],"next_from":${nextFrom},` +
    `"commit_index":${commitIndex},"first_index":${firstIndex},"unchecked":${unchecked}}`
  );
}

/** Serializes the fields that are defined, each after a comma. */
const members = (fields: Readonly<Record<string, unknown>>): string =>
  Object.entries(fields)
    .map(([name, value]) => (value === undefined ? "" : `,"${name}":${JSON.stringify(value)}`))
    .join("");

function itemJson(item: LogItem): string {
  const { account, branches, changes, entry, operations, outcome, result } = item;
  const facts = members({
    took_effect: outcome && outcome === "effective",
    reason: outcome === "effective" ? null : outcome,
    revision: result?.changes ? result.revision : undefined,
    account: account?.name ?? undefined,
    account_id: account?.name === null ? account.id : undefined,
    detail: describe(item),
    branches: branches.length > 0 ? branches : undefined,
    operation_count: item.operationCount,
    change_count: result?.changes,
  });
  return (
    `{"index":${entry.index},"term":${entry.term},${commandMembers(item)}${facts}` +
    `${timeMember(item.wallMs)},"operations":[${operations.map(operationJson).join()}]` +
    `${changes === null ? "" : `,"changes":[${changes.map(changeJson).join()}]`}}`
  );
}

function commandMembers({ command, entry }: LogItem): string {
  const write = command?.op === "txn" ? findSingleWrite(command) : null;
  if (write === null) {
    const other = entry.kind === "noop" ? "NOOP" : "CONFIG";
    return `"command":"${command ? COMMAND_NAMES[command.op] : other}","key":null,"value":null`;
  }
  const value = write.op === "put" ? write.value : null;
  const name = JSON.stringify(`${value === null ? "DELETE" : "SET"} ${displayKey(write.key)}`);
  const valueJson = value === null ? '"value":null' : valueMembers(value);
  return `"command":${name},${keyMember(write.key)},${valueJson}`;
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

function operationJson({ branch, by, lease, op, ran, span, to, ttlMs }: LogOperation): string {
  const target = to === undefined ? "" : `,${keyMember(to, "to")}`;
  const rest = members({ by, ttl_ms: ttlMs, lease: lease?.toString(), branch, ran });
  return `{"op":"${op}"${span === undefined ? "" : spanMembers(span)}${target}${rest}}`;
}

function spanMembers(span: KeySpan): string {
  const key = `,${keyMember(span.key)}`;
  if (span.end === null) return key;
  return `${key},${isPrefix(span) ? '"is_prefix":true' : keyMember(span.end, "end")}`;
}

const changeJson = ({ isDelete, key }: ChangedKey): string =>
  `{"type":"${isDelete ? "delete" : "set"}",${keyMember(key)}}`;

/** Turns a code such as `leaseNotFound` into words. */
const toWords = (code: string): string =>
  code.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);

function describe({ command, entry, result }: LogItem): string | undefined {
  if (result?.refusal) return toWords(result.refusal);
  if (entry.configuration !== null) return describeMembers(entry.configuration);
  return command === null ? undefined : describeCommand(command);
}

function describeMembers({ learners, voters }: Configuration): string {
  const list = (nodes: readonly Member[]) => nodes.map(({ id, name }) => name ?? id).join(", ");
  return `voters ${list(voters)}${learners.length > 0 ? `; learners ${list(learners)}` : ""}`;
}

/** It must not reveal secrets, such as the hashes of accounts or the nonce of a session. */
function describeCommand(command: Command): string | undefined {
  switch (command.op) {
    case "compact":
      return `before revision ${command.revision}`;
    case "raiseLevel":
      return `level ${command.level}`;
    case "alarm":
      return `${command.isActive ? "raise" : "clear"} ${command.alarm.kind.toUpperCase()}`;
    case "access": {
      const { accounts, isEnabled } = command.access;
      const count = accounts.length === 1 ? "1 account" : `${accounts.length} accounts`;
      return `${count}, authentication ${isEnabled ? "on" : "off"}`;
    }
    default:
      return undefined;
  }
}
