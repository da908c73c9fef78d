/**
 * The schemas of responses. The OpenAPI document and the client's types and checks are derived from
 * them. The schemas of requests are in `request-schemas.ts`.
 */
import {
  type SchemaOptions,
  type Static,
  type TObject,
  type TProperties,
  type TSchema,
  Type,
} from "@sinclair/typebox";
import { OUTCOMES } from "../model/errors";
import { NO_EFFECT_REASONS } from "../model/request";
import { ROLES } from "../model/types";

export const closed = { additionalProperties: false } as const;
/** `about` is a description, or more than that. */
export const answer = <Fields extends TProperties>(
  fields: Fields,
  about: string | SchemaOptions = {},
): TObject<Fields> =>
  Type.Object(fields, {
    ...closed,
    ...(typeof about === "string" ? { description: about } : about),
  });

/**
 * Annotations for `npm run generate`, which derives the client's types and checks. They are symbols
 * so that they stay out of the OpenAPI document.
 */
export const TYPE_NAME = Symbol("the name of the schema's type in the client");
export const ADDED_LATER = Symbol("nodes of an earlier release omit this field");

/** A response, or a part of one, that has a type of its own in the client. */
export const named = <Fields extends TProperties>(
  name: string,
  description: string,
  fields: Fields,
  options: SchemaOptions = {},
): TObject<Fields> =>
  Type.Object(fields, { ...closed, [TYPE_NAME]: name, description, ...options });

type CamelCase<Name> = Name extends `${infer Word}_${infer Rest}`
  ? `${Word}${Capitalize<CamelCase<Rest> & string>}`
  : Name;
/** The members of an answer under their names in the program: `commitIndex` for `commit_index`. */
type FactsOf<Answer> = Answer extends readonly (infer Item)[]
  ? readonly FactsOf<Item>[]
  : Answer extends object
    ? { readonly [Name in keyof Answer as CamelCase<Name>]: FactsOf<Answer[Name]> }
    : Answer;

/**
 * Writes the fields that the schema has, under its names and in its order. JSON is written by hand
 * only around stored values, which must keep their exact text, and for writes of keys, for speed.
 */
export const answerJson = <Schema extends TSchema>(
  schema: Schema,
  facts: FactsOf<Static<Schema>>,
): string => JSON.stringify(shaped(schema, facts));

function shaped(schema: TSchema, facts: unknown): unknown {
  if (typeof facts !== "object" || facts === null) return facts;
  if (Array.isArray(facts)) return facts.map((item) => shaped(schema.items, item));
  // The other part of such a union is null.
  const { properties }: TSchema = schema.anyOf?.[0] ?? schema;
  if (properties === undefined) return facts;
  const fields: Record<string, unknown> = {};
  for (const [name, part] of Object.entries<TSchema>(properties)) {
    fields[name] = shaped(part, Reflect.get(facts, camelCase(name)));
  }
  return fields;
}

/** Bounded by the names in the schemas. */
const camelCases = new Map<string, string>();

function camelCase(name: string): string {
  let converted = camelCases.get(name);
  if (converted === undefined) {
    converted = name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
    camelCases.set(name, converted);
  }
  return converted;
}

export const Count = Type.Integer({ minimum: 0 });
export const countOf = (description: string) => Type.Integer({ minimum: 0, description });
export const OneOf = <const Word extends string | null>(
  words: readonly Word[],
  options: SchemaOptions = {},
) => {
  const parts = words.map((word) => (word === null ? Type.Null() : Type.Literal(word)));
  return Type.Unsafe<Word>(Type.Union(parts, options));
};
export const OrNull = <Schema extends TSchema>(schema: Schema, options: SchemaOptions = {}) =>
  Type.Union([schema, Type.Null()], options);

export const Key = Type.String({ description: "1 to 1,024 bytes of well-formed UTF-8." });
export const KeyEncoding = Type.Optional(
  Type.Literal("base64", { description: "Present where `key` stands for bytes." }),
);
export const JsonValue = Type.Unknown({
  description: "Any JSON value; bytes appear as base64, with `encoding` beside them.",
});
export const Encoding = Type.Optional(
  Type.Literal("base64", { description: "Present exactly where `value` stands for bytes." }),
);

export const keyFields = { key: Key, key_encoding: KeyEncoding };
/** `readLease` reads it. */
export const LEASE_PATTERN = "^[1-9][0-9]{0,19}$";
export const Lease = Type.String({
  pattern: LEASE_PATTERN,
  description: "The number of a lease, in digits.",
  examples: ["1204"],
});
export const keyFacts = {
  create_revision: countOf("The revision at which the key was created."),
  mod_revision: countOf("The revision at which the key was last set. Compare-and-swap checks it."),
  version: countOf("How often the key was set since it was created."),
  lease: Type.Optional({ ...Lease, description: "The lease that the key is attached to, if any." }),
};

export const KeyValueAnswer = named("KeyValue", "A key with its value and revisions.", {
  ...keyFields,
  value: JsonValue,
  encoding: Encoding,
  ...keyFacts,
});
export const ListedKey = named(
  "ListedKey",
  "A listed key. It has no value if only keys were requested.",
  {
    ...keyFields,
    value: Type.Optional(JsonValue),
    encoding: Encoding,
    ...keyFacts,
  },
);
export const NotModified = Type.Null({ description: "The client has the key's value already." });
const decision = { revision: Count, term: Count, index: Count };
export const SetAnswer = named(
  "SetAnswer",
  "The position of a write in the log, and the revision that it produced.",
  { key: Key, ...decision },
);
export const DeleteAnswer = named(
  "DeleteAnswer",
  "The result of a delete, and its position in the log.",
  {
    key: Key,
    deleted: Type.Boolean({ description: "False where there was no such key." }),
    ...decision,
  },
);
export const ListAnswer = named("ListAnswer", "A page of keys in byte order.", {
  items: Type.Array(ListedKey),
  next_cursor: OrNull(
    Type.String({ description: "`cursor` for the next page; null on the last." }),
  ),
  revision: Count,
});
const OldestRevision = Type.Integer({
  minimum: 0,
  description: "The oldest revision that can be read.",
});
export const CompactAnswer = named(
  "CompactAnswer",
  "The result of a compaction.",
  { compacted_revision: OldestRevision, ...decision },
  { examples: [{ compacted_revision: 900, revision: 1200, term: 1, index: 1300 }] },
);
const NoEffect = OneOf([...NO_EFFECT_REASONS, null], {
  [ADDED_LATER]: true,
  description: "Why an entry changed nothing; null unless `took_effect` is false.",
});
const LogItem = named("LogItem", "A committed entry, with its value as it was stored.", {
  index: Count,
  term: Count,
  command: Type.String({
    description: "Such as `SET name`.",
    examples: ["SET name", "DELETE name", "NOOP", "CONFIG"],
  }),
  key: OrNull(Type.String()),
  key_encoding: KeyEncoding,
  value: JsonValue,
  encoding: Encoding,
  took_effect: OrNull(
    Type.Boolean({
      description: "False where it changed nothing; null where that is unknown.",
    }),
    { [ADDED_LATER]: true },
  ),
  reason: NoEffect,
});
export const LogAnswer = named("LogPage", "A page of committed entries.", {
  items: Type.Array(LogItem),
  next_from: Count,
  commit_index: Count,
});
const NodeStatus = named("NodeStatus", "The role, progress and health of a node.", {
  id: Count,
  address: OrNull(Type.String()),
  peer_address: Type.String(),
  peers: Type.Array(Type.String()),
  role: OneOf([...ROLES, null]),
  healthy: Type.Boolean(),
  voter: Type.Boolean(),
  term: OrNull(Count),
  commit_index: OrNull(Count),
  applied_index: OrNull(Count),
  last_log_index: OrNull(Count),
  snapshot_index: OrNull(Count),
  installing: Type.Optional(
    answer(
      { snapshot_index: Count, received_bytes: Count, total_bytes: Count },
      "A snapshot on its way from the leader; absent while none is.",
    ),
  ),
  last_contact_ms: OrNull(Type.Number({ minimum: 0 })),
});
export const StatusAnswer = named(
  "StatusAnswer",
  "What the responding node knows about every node.",
  {
    cluster_id: Type.String(),
    term: Count,
    leader: OrNull(answer({ id: Count, address: OrNull(Type.String()) })),
    quorum: answer({ voters: Count, needed: Count, reachable: Count }),
    nodes: Type.Array(NodeStatus),
    level: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: "The command level in use. Level 0 has no transactions or history.",
      }),
    ),
    level_held_back_by: Type.Optional(
      Type.Array(Count, { description: "Members whose version does not know the next level." }),
    ),
  },
);
export const MemberAnswer = named("MemberAnswer", "A member of the cluster.", {
  id: Count,
  peer_address: Type.String(),
  address: OrNull(
    Type.String({ description: "The address of its API; null if it has never connected." }),
  ),
  state: OneOf(["joining", "learner", "voter"], {
    description: "`joining`: a learner that the cluster has not met yet.",
  }),
  voter: Type.Boolean(),
  stays_learner: Type.Boolean({ description: "False if it is promoted once it has caught up." }),
  healthy: Type.Boolean(),
  last_log_index: OrNull(Count),
});
export const MembersAnswer = named("MembersAnswer", "The membership of the cluster.", {
  cluster_id: Type.String(),
  leader_id: OrNull(Count),
  index: Type.Integer({
    minimum: 0,
    description: "The index of its log entry; 0 for the founders.",
  }),
  committed: Type.Boolean(),
  members: Type.Array(MemberAnswer),
  removed: Type.Array(Count, { description: "Ids that are never used again." }),
  founders: Type.Array(answer({ id: Count, peer_address: Type.String() }), {
    description: "The members that the log began with.",
  }),
});
export const RemovedAnswer = named("RemovedAnswer", "The result of removing a member.", {
  id: Count,
  removed: Type.Literal(true),
  index: Count,
  committed: Type.Optional(
    Type.Literal(false, { description: "Present while too few remaining members respond." }),
  ),
});
export const TransferAnswer = named(
  "TransferAnswer",
  "The leader after a transfer of leadership.",
  { leader_id: Count },
);
export const SnapshotAnswer = named("SnapshotAnswer", "A snapshot that a node has taken.", {
  node: Count,
  index: Type.Integer({ minimum: 0, description: "The last log index that it contains." }),
  term: Count,
  bytes: Type.Integer({ minimum: 0, description: "Length of its file." }),
});
export const AliveAnswer = answer({ alive: Type.Literal(true) });
export const ReadyAnswer = answer({ ready: Type.Literal(true) });

/** A problem of RFC 9457; the members after `detail` are Balsa's own. */
export const Problem = Type.Object(
  {
    type: Type.String(),
    title: Type.String(),
    status: Type.Integer(),
    detail: Type.String({ description: "What happened and to what, in one sentence." }),
    code: Type.String({ description: "Names the problem for programs." }),
    retryable: Type.Boolean({ description: "The same request may simply be sent again." }),
    outcome: OneOf([...OUTCOMES, null], {
      description: "What became of the write; null for reads.",
    }),
    current_revision: Type.Optional(Count),
    compacted_revision: Type.Optional(OldestRevision),
    holder: Type.Optional(Type.String({ description: "The key of whoever holds the lock." })),
    token: Type.Optional(Count),
    limit: Type.Optional(Count),
    actual: Type.Optional(Count),
  },
  closed,
);

/** The problems that any route may answer, by status. */
export const anyProblems = { 400: Problem, 403: Problem, 500: Problem, 503: Problem } as const;
export const readProblems = { ...anyProblems, 504: Problem } as const;
/** Reads of keys also fail if their revision is compacted, or if memory for answers is short. */
export const keyReadProblems = { ...readProblems, 410: Problem, 429: Problem } as const;
export const writeProblems = {
  ...readProblems,
  412: Problem,
  413: Problem,
  415: Problem,
  422: Problem,
  429: Problem,
} as const;
export const changeProblems = {
  ...readProblems,
  409: Problem,
  415: Problem,
  429: Problem,
  507: Problem,
} as const;
