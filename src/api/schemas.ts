/**
 * The shapes of answers, for the OpenAPI document and the types of the client. What requests may
 * say is in `request-schemas.ts`.
 */
import {
  type SchemaOptions,
  type Static,
  type TObject,
  type TProperties,
  type TSchema,
  Type,
} from "@sinclair/typebox";
import { NO_EFFECT_REASONS } from "../actors/node-handle";
import { OUTCOMES } from "../model/errors";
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

type CamelCase<Name> = Name extends `${infer Word}_${infer Rest}`
  ? `${Word}${Capitalize<CamelCase<Rest> & string>}`
  : Name;
/** The members of an answer under their names in the program: `commitIndex` for `commit_index`. */
type FactsOf<Answer> = Answer extends readonly (infer Item)[]
  ? readonly FactsOf<Item>[]
  : Answer extends object
    ? { readonly [Name in keyof Answer as CamelCase<Name>]: FactsOf<Answer[Name]> }
    : Answer;

/** Writes the members that the schema has, under its names and in its order. */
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
  const known = new Map(Object.entries(facts));
  const members = Object.entries<TSchema>(properties).map(([name, part]) => [
    name,
    shaped(part, known.get(name.replace(/_(.)/g, (_, letter) => letter.toUpperCase()))),
  ]);
  return Object.fromEntries(members);
}

export const Count = Type.Integer({ minimum: 0 });
export const OneOf = <const Word extends string | null>(
  words: readonly Word[],
  options: SchemaOptions = {},
) => {
  const parts = words.map((word) => (word === null ? Type.Null() : Type.Literal(word)));
  return Type.Unsafe<Word>(Type.Union(parts, options));
};
export const OrNull = <Schema extends TSchema>(schema: Schema) => Type.Union([schema, Type.Null()]);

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
  create_revision: Count,
  mod_revision: Count,
  version: Count,
  lease: Type.Optional(Lease),
};

export const KeyValueAnswer = answer({
  ...keyFields,
  value: JsonValue,
  encoding: Encoding,
  ...keyFacts,
});
/** A listed key; without its value where only keys are asked for. */
export const ListedKey = answer({
  ...keyFields,
  value: Type.Optional(JsonValue),
  encoding: Encoding,
  ...keyFacts,
});
export const NotModified = Type.Null({ description: "The client has the key's value already." });
const decision = { revision: Count, term: Count, index: Count };
export const SetAnswer = answer({ key: Key, ...decision });
export const DeleteAnswer = answer({
  key: Key,
  deleted: Type.Boolean({ description: "False where there was no such key." }),
  ...decision,
});
export const ListAnswer = answer({
  items: Type.Array(ListedKey),
  next_cursor: OrNull(Type.String()),
  revision: Count,
});
const OldestRevision = Type.Integer({
  minimum: 0,
  description: "The oldest revision that can be read.",
});
export const CompactAnswer = answer(
  { compacted_revision: OldestRevision, ...decision },
  { examples: [{ compacted_revision: 900, revision: 1200, term: 1, index: 1300 }] },
);
const NoEffect = OneOf([...NO_EFFECT_REASONS, null], {
  description: "Why an entry changed nothing; null unless `took_effect` is false.",
});
export const LogAnswer = answer({
  items: Type.Array(
    answer({
      index: Count,
      term: Count,
      command: Type.String({ examples: ["SET name", "DELETE name", "NOOP", "CONFIG"] }),
      key: OrNull(Type.String()),
      key_encoding: KeyEncoding,
      value: JsonValue,
      encoding: Encoding,
      took_effect: OrNull(
        Type.Boolean({
          description: "False where it changed nothing; null where that is unknown.",
        }),
      ),
      reason: NoEffect,
    }),
  ),
  next_from: Count,
  commit_index: Count,
});
export const StatusAnswer = answer({
  cluster_id: Type.String(),
  term: Count,
  leader: OrNull(answer({ id: Count, address: OrNull(Type.String()) })),
  quorum: answer({ voters: Count, needed: Count, reachable: Count }),
  nodes: Type.Array(
    answer({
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
    }),
  ),
  level: Type.Optional(
    Type.Integer({
      minimum: 0,
      description: "Of the commands in use: from 1 on there are transactions and history.",
    }),
  ),
  level_held_back_by: Type.Optional(
    Type.Array(Count, { description: "Members whose version does not know the next level." }),
  ),
});
export const MemberAnswer = answer({
  id: Count,
  peer_address: Type.String(),
  address: OrNull(Type.String({ description: "Of its API; null where it was never met." })),
  state: OneOf(["joining", "learner", "voter"], {
    description: "`joining`: a learner that the cluster has not met yet.",
  }),
  voter: Type.Boolean(),
  stays_learner: Type.Boolean({ description: "False for what is promoted once it keeps up." }),
  healthy: Type.Boolean(),
  last_log_index: OrNull(Count),
});
export const MembersAnswer = answer({
  cluster_id: Type.String(),
  leader_id: OrNull(Count),
  index: Type.Integer({ minimum: 0, description: "The entry that says so; 0 for the founders." }),
  committed: Type.Boolean(),
  members: Type.Array(MemberAnswer),
  removed: Type.Array(Count, { description: "Ids that are never used again." }),
  founders: Type.Array(answer({ id: Count, peer_address: Type.String() }), {
    description: "Whom the log began with.",
  }),
});
export const RemovedAnswer = answer({
  id: Count,
  removed: Type.Literal(true),
  index: Count,
  committed: Type.Optional(
    Type.Literal(false, { description: "Present while too few of those who are left answer." }),
  ),
});
export const TransferAnswer = answer({ leader_id: Count });
export const SnapshotAnswer = answer({
  node: Count,
  index: Type.Integer({ minimum: 0, description: "The last log index it stands for." }),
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
