/**
 * Recognises the answers of this API by their fields. Any server may answer 200 with JSON, so a
 * call believes only what has the shape that it asked for. Fields that are not named here may come
 * and go with the version of a node.
 */

import type {
  Account,
  Acquired,
  CompactAnswer,
  DeleteAnswer,
  HistoryPage,
  KeyChange,
  KeyValue,
  Leader,
  LeaseAnswer,
  LeasePage,
  LeaseStatus,
  ListedKey,
  ListPage,
  LogItem,
  LogPage,
  MadeAccount,
  MemberAnswer,
  MembersAnswer,
  NodeStatus,
  OperationAnswer,
  RemovedAnswer,
  SetAnswer,
  SnapshotAnswer,
  StatusAnswer,
  TransferAnswer,
  TxnAnswer,
  WatchedRevision,
} from "./answers";
import type {
  ChartAnswer,
  InspectAnswer,
  LiveAnswer,
  Transition,
  TransitionsAnswer,
  WhyAnswer,
} from "./inspection-answers";
import type { Encoded } from "./values";

/** Whether an answer is what it should be. */
export type Shape<Answer> = (part: unknown) => part is Answer;
/** Whether a part of one is. */
type Check = (part: unknown) => boolean;

const text: Check = (part) => typeof part === "string";
const flag: Check = (part) => typeof part === "boolean";
const number: Check = (part) => typeof part === "number";
export const count: Check = (part) => Number.isSafeInteger(part) && Number(part) >= 0;
const orNull =
  (check: Check): Check =>
  (part) =>
    part === null || check(part);
const listOf =
  (check: Check): Check =>
  (part) =>
    Array.isArray(part) && part.every(check);

/** An object that has at least these fields, named as the API's own type names them. */
export const fields =
  <Answer>(checks: { readonly [Name in keyof Answer]?: Check }): Shape<Answer> =>
  (part): part is Answer =>
    typeof part === "object" &&
    part !== null &&
    Object.entries<Check | undefined>(checks).every(([name, check]) =>
      check?.((part as Readonly<Record<string, unknown>>)[name]),
    );

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/** A value stands as it is; one that stands for bytes must be base64. */
const withValue: Check = (part) => {
  const { encoding, value } = part as { readonly encoding?: unknown; readonly value?: unknown };
  if (encoding === undefined) return value !== undefined;
  return encoding === "base64" && typeof value === "string" && BASE64.test(value);
};
/** The same, with a value. */
const valued =
  <Answer>(shape: Shape<Answer>): Shape<Answer> =>
  (part): part is Answer =>
    shape(part) && withValue(part);

/** The same, of the key that was asked for. */
export const of =
  <Answer extends { readonly key: string }>(key: string, shape: Shape<Answer>): Shape<Answer> =>
  (part): part is Answer =>
    shape(part) && part.key === key;

const keyFacts = { key: text, create_revision: count, mod_revision: count, version: count };
const decision = { key: text, revision: count, term: count, index: count };

export const keyValueShape = valued(fields<Encoded<KeyValue>>(keyFacts));
export const setShape = fields<SetAnswer>(decision);
export const deleteShape = fields<DeleteAnswer>({ ...decision, deleted: flag });
/** Items with their values, or without where only keys were asked for. */
export const listShape = ({ keysOnly }: { readonly keysOnly: boolean }) =>
  fields<Omit<ListPage, "items"> & { readonly items: readonly Encoded<ListedKey>[] }>({
    items: listOf(keysOnly ? fields(keyFacts) : keyValueShape),
    next_cursor: orNull(text),
    revision: count,
  });
const changeShape: Check = (part) =>
  fields<KeyChange>({ type: text, key: text, mod_revision: count })(part) &&
  (part.type === "delete" || keyValueShape(part));
export const historyShape = fields<
  Omit<HistoryPage, "items"> & { readonly items: readonly Encoded<KeyChange>[] }
>({
  items: listOf(changeShape),
  next_before: orNull(count),
  revision: count,
});
export const compactShape = fields<CompactAnswer>({ compacted_revision: count, revision: count });

const absentOr =
  (check: Check): Check =>
  (part) =>
    part === undefined || check(part);
/** What a watch is told: changes, or only how far it has come. */
export const watchedShape = fields<Partial<WatchedRevision> & { revision: number; more?: true }>({
  revision: count,
  events: absentOr(listOf(changeShape)),
});
const listedShape: Check = (part) =>
  fields<ListedKey>(keyFacts)(part) && (part.value === undefined || withValue(part));
const resultShape: Check = (part) =>
  fields<OperationAnswer>({
    item: absentOr(orNull(keyValueShape)),
    items: absentOr(listOf(listedShape)),
    results: absentOr(listOf(resultShape)),
  })(part);
export const txnShape = fields<TxnAnswer>({
  succeeded: flag,
  results: orNull(listOf(resultShape)),
  revision: count,
  term: count,
  index: count,
});
export const leaseShape = fields<LeaseAnswer>({ lease: text, ttl_ms: count });
export const renewedShape = fields<{ readonly renewed: readonly LeaseAnswer[] }>({
  renewed: listOf(leaseShape),
});
export const leaseStatusShape = fields<LeaseStatus>({
  lease: text,
  ttl_ms: count,
  expires_in_ms: count,
  keys: listOf(fields<LeaseStatus["keys"][number]>({ key: text })),
});
export const leasesShape = fields<LeasePage>({
  items: listOf(leaseStatusShape),
  next_after: orNull(text),
});
export const revokedShape = fields<{ lease: string; deleted: number }>({ deleted: count });
export const lockShape = fields<Acquired>({ key: text, token: count });
export const leaderShape = fields<{ readonly leader: Encoded<Leader> | null }>({
  leader: orNull(valued(fields<Encoded<Leader>>({ key: text, token: count }))),
});
export const logShape = fields<
  Omit<LogPage, "items"> & { readonly items: readonly Encoded<LogItem>[] }
>({
  items: listOf(valued(fields<LogItem>({ index: count, term: count, command: text }))),
  next_from: count,
  commit_index: count,
});
export const statusShape = fields<StatusAnswer>({
  cluster_id: text,
  term: count,
  leader: orNull(fields<NonNullable<StatusAnswer["leader"]>>({ id: count })),
  quorum: fields<StatusAnswer["quorum"]>({ voters: count, needed: count, reachable: count }),
  nodes: listOf(
    fields<NodeStatus>({
      id: count,
      peer_address: text,
      role: orNull(text),
      healthy: flag,
      last_contact_ms: orNull(number),
    }),
  ),
});
export const memberShape = fields<MemberAnswer>({ id: count, peer_address: text, state: text });
export const membersShape = fields<MembersAnswer>({
  cluster_id: text,
  leader_id: orNull(count),
  index: count,
  members: listOf(memberShape),
  removed: listOf(count),
});
export const removedShape = fields<RemovedAnswer>({ id: count, removed: flag, index: count });
export const transferShape = fields<TransferAnswer>({ leader_id: count });
export const snapshotShape = fields<SnapshotAnswer>({
  node: count,
  index: count,
  term: count,
  bytes: count,
});

export const inspectShape = fields<InspectAnswer>({
  node: count,
  first_seq: count,
  last_seq: count,
  machines: listOf(
    fields<InspectAnswer["machines"][number]>({
      machine: text,
      state: text,
      in_state_ms: number,
      context: fields({}),
    }),
  ),
});
export const transitionShape = fields<Transition>({
  seq: count,
  node: count,
  machine: text,
  to: orNull(text),
  term: count,
  reason: text,
  wall_ms: number,
});
export const transitionsShape = fields<TransitionsAnswer>({
  items: listOf(transitionShape),
  next_from: count,
  first_seq: count,
  last_seq: count,
});
export const chartShape = fields<ChartAnswer>({ chart: text, mermaid: text });
export const liveShape = fields<LiveAnswer>({ node: count, state: text, term: count });
const accountFields = {
  name: text,
  proof: text,
  read: listOf(text),
  write: listOf(text),
  cluster: text,
  expires_at: orNull(text),
};
export const accountShape = fields<Account>(accountFields);
export const madeAccountShape = fields<MadeAccount>({ ...accountFields, token: orNull(text) });
export const ownAccessShape = fields<{ enabled: boolean; account: Account | null }>({
  enabled: flag,
  account: orNull(accountShape),
});
export const accountsShape = fields<{ enabled: boolean; items: Account[] }>({
  enabled: flag,
  items: listOf(accountShape),
});
export const enabledShape = fields<{ enabled: boolean; administrator: MadeAccount | null }>({
  enabled: flag,
  administrator: orNull(madeAccountShape),
});
export const removedAccountShape = fields<{ name: string; removed: boolean }>({
  name: text,
  removed: flag,
});
export const whyShape = fields<WhyAnswer>({
  node: count,
  ok: flag,
  summary: text,
  facts: listOf(fields<WhyAnswer["facts"][number]>({ about: text, ok: flag, says: text })),
});
