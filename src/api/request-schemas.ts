/**
 * What requests may say. Paths and queries use Elysia's `t`, which also reads booleans out of their
 * text; bodies use TypeBox itself.
 */
import { Type } from "@sinclair/typebox";
import { t } from "elysia";
import { DURATION_PATTERN } from "../base/durations";
import { invalidRequest } from "../model/errors";
import {
  HISTORY_ITEMS_DEFAULT,
  LEASES_ITEMS_MAX,
  LIST_ITEMS_MAX,
  LOG_ITEMS_DEFAULT,
  LOG_ITEMS_MAX,
} from "../model/limits";
import { closed, JsonValue, Key, LEASE_PATTERN } from "./schemas";

interface WholeNumber {
  readonly minimum: number;
  readonly maximum: number;
  /** The answer's `detail` for anything else. */
  readonly error: string;
  readonly description?: string;
  readonly examples?: readonly number[];
}

/** A number in a path or query, in digits alone: `1e0`, `0x1`, `+1` and `01` are refused. */
const wholeNumber = (options: WholeNumber) =>
  t
    .Transform(t.String(options))
    .Decode((text) => {
      const number = /^[1-9][0-9]{0,15}$/.test(text) ? Number(text) : Number.NaN;
      if (number >= options.minimum && number <= options.maximum) return number;
      throw invalidRequest(options.error);
    })
    .Encode(String);

/**
 * The same in its text, for the routes that must be fast: where one parameter is a `Transform`,
 * Elysia decodes every query at length, an absent one, too. `readWholeNumber` reads it.
 */
const wholeNumberText = (options: Omit<WholeNumber, "minimum" | "maximum">) =>
  t.String({ ...options, pattern: "^[1-9][0-9]{0,15}$" });

export const limit = (maximum: number, unasked: number) =>
  t.Optional(
    wholeNumber({
      minimum: 1,
      maximum,
      error: `limit must be an integer from 1 to ${maximum}`,
      description: `Items a page; ${unasked} where absent.`,
    }),
  );
export const from = (what: string, description: string) =>
  t.Optional(
    wholeNumber({
      minimum: 1,
      maximum: Number.MAX_SAFE_INTEGER,
      error: `from must be ${what}, 1 or more`,
      description,
    }),
  );
const flag = (name: string, description: string) =>
  t.Optional(t.Boolean({ error: `${name} must be true or false`, description }));

export const TIMEOUT_RULE = "timeout must be from 1ms to 60s, such as 500ms or 2s";
const timeout = t.Optional(
  t.String({
    pattern: DURATION_PATTERN,
    error: TIMEOUT_RULE,
    description: "How long the request may take, 1ms to 60s; 5s where absent.",
    examples: ["2s"],
  }),
);
const consistency = t.Optional(
  t.UnionEnum(["linearizable", "stale"], {
    error: "consistency must be linearizable or stale",
    description:
      "`stale` answers at once from this node's own copy, labelled with its age in " +
      "`X-Balsa-Staleness-Ms`; `linearizable` where absent.",
  }),
);

export const REVISION_RULE = "revision must be an integer, 1 or more";
const atRevision = t.Optional(
  wholeNumberText({
    error: REVISION_RULE,
    description: "Reads what was there at this revision; the present where absent.",
    examples: [7],
  }),
);

export const LEASE_RULE = "lease must be the number of a lease";
const lease = (name: string, description: string) =>
  t.String({
    pattern: LEASE_PATTERN,
    error: `${name} must be the number of a lease`,
    description,
    examples: ["1204"],
  });

export const NoQuery = t.Object({}, closed);
export const SetQuery = t.Object(
  {
    lease: t.Optional(lease("lease", "The key ends with this lease.")),
    timeout,
  },
  closed,
);
export const WAIT_RULE = "wait must be from 0ms to 10m, such as 30s";
export const LockQuery = t.Object(
  {
    wait: t.Optional(
      t.String({
        pattern: DURATION_PATTERN,
        error: WAIT_RULE,
        description: "How long to wait in turn, up to 10m; tries once where absent.",
        examples: ["30s"],
      }),
    ),
    timeout,
  },
  closed,
);
export const ReleaseQuery = t.Object(
  {
    token: wholeNumber({
      minimum: 1,
      maximum: Number.MAX_SAFE_INTEGER,
      error: "token must be that of the answer to the request for the lock",
      description: "The token of whoever is to go.",
      examples: [1207],
    }),
    timeout,
  },
  closed,
);
export const LeasesQuery = t.Object(
  {
    after: t.Optional(lease("after", "`next_after` of the page before.")),
    limit: limit(LEASES_ITEMS_MAX, LEASES_ITEMS_MAX),
    timeout,
  },
  closed,
);
export const TimeoutQuery = t.Object({ timeout }, closed);
export const ReadQuery = t.Object({ consistency, revision: atRevision, timeout }, closed);
export const ListQuery = t.Object(
  {
    prefix: t.Optional(t.String({ description: "Only keys that begin so." })),
    limit: limit(LIST_ITEMS_MAX, LIST_ITEMS_MAX),
    cursor: t.Optional(t.String({ description: "`next_cursor` of the page before." })),
    keys_only: flag("keys_only", "Leaves the values out."),
    revision: atRevision,
    consistency,
    timeout,
  },
  closed,
);
const keyEncoding = (description: string) =>
  t.Optional(t.Literal("base64", { error: "key_encoding must be base64, or absent", description }));
export const HistoryQuery = t.Object(
  {
    key: t.String({ description: "The key whose changes are wanted.", examples: ["name"] }),
    key_encoding: keyEncoding("`key` stands for bytes."),
    before: t.Optional(
      wholeNumber({
        minimum: 1,
        maximum: Number.MAX_SAFE_INTEGER,
        error: "before must be a revision, 1 or more",
        description: "Only changes before this revision: `next_before` of the page before.",
        examples: [7],
      }),
    ),
    limit: limit(LIST_ITEMS_MAX, HISTORY_ITEMS_DEFAULT),
    consistency,
    timeout,
  },
  closed,
);
export const WatchQuery = t.Object(
  {
    key: t.Optional(
      t.String({
        isRepeated: true,
        description: "A key to watch; may be given several times, together with prefixes.",
        examples: ["name"],
      }),
    ),
    prefix: t.Optional(
      t.String({
        isRepeated: true,
        description: "Watches all keys that begin so; an empty one is for every key.",
      }),
    ),
    key_encoding: keyEncoding("Every `key` and `prefix` stands for bytes."),
    from: from(
      "a revision",
      "The first revision wanted; what comes after the request where absent.",
    ),
    previous: flag("previous", "With what each key was just before."),
    timeout,
  },
  closed,
);
export const LogQuery = t.Object(
  {
    timeout,
    from: from("an index", "The first index wanted; the first there is where absent."),
    limit: limit(LOG_ITEMS_MAX, LOG_ITEMS_DEFAULT),
  },
  closed,
);
export const AddMemberQuery = t.Object(
  {
    learner: flag("learner", "Stays a learner: gets the log, and has no say."),
    wait: flag("wait", "Answer when it is what it is to become, or when the time is up."),
    timeout,
  },
  closed,
);
export const RemoveMemberQuery = t.Object(
  {
    force: flag("force", "Even if those who are left and reachable are no majority."),
    timeout,
  },
  closed,
);

export const KeyParams = t.Object({
  key: t.String({
    error: "the path's key has an escape that is not UTF-8",
    description: "Percent-encoded, `/` included.",
    examples: ["name"],
  }),
});
const memberIds = {
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  error: `the id must be an integer from 1 to ${Number.MAX_SAFE_INTEGER}`,
} as const;
export const LockParams = t.Object({
  name: t.String({
    error: "the path's name has an escape that is not UTF-8",
    description: "Percent-encoded, `/` included.",
    examples: ["job"],
  }),
});
export const LeaseParams = t.Object({ lease: lease("lease", "The number of the lease.") });
export const MemberParams = t.Object({ id: wholeNumber(memberIds) });

export const SetBody = Type.Object({ key: Key, value: JsonValue }, closed);
export const CompactBody = Type.Object(
  {
    revision: Type.Integer({
      minimum: 1,
      maximum: Number.MAX_SAFE_INTEGER,
      description: "The oldest revision that can still be read then.",
      examples: [900],
    }),
  },
  closed,
);
const MemberId = Type.Integer(memberIds);
const PeerAddress = Type.String({
  description: "`host:port` of its peer port, as the other members dial it.",
  examples: ["127.0.0.1:9084"],
});
export const AddMemberBody = Type.Object({ id: MemberId, peer_address: PeerAddress }, closed);
export const ChangeMemberBody = Type.Object(
  {
    peer_address: Type.Optional(PeerAddress),
    learner: Type.Optional(Type.Boolean({ description: "False makes a voter of a learner, now." })),
  },
  closed,
);
export const TransferBody = Type.Object(
  { to: Type.Optional(MemberId) },
  { ...closed, default: {}, description: "May be absent: to the best voter then." },
);
