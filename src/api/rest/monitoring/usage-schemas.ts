/** Request and response schemas of the usage routes. */
import { Type } from "@sinclair/typebox";
import { t } from "elysia";
import { QUOTA_STATES } from "../../../model/cluster-status";
import { USAGE_ITEMS_DEFAULT, USAGE_ITEMS_MAX, USAGE_WRITERS_SHOWN } from "../../../model/limits";
import { HOLDER_KINDS } from "../../../model/usage";
import { limit, TimeoutQuery } from "../request-schemas";
import {
  Count,
  describedCount,
  named,
  noExtraProperties,
  OneOf,
  OrNull,
  responseObject,
} from "../schemas";

export const BudgetsQuery = t.Object(
  { limit: limit(USAGE_ITEMS_MAX, USAGE_ITEMS_DEFAULT) },
  noExtraProperties,
);
export const UsageQuery = t.Object(
  {
    prefix: t.Optional(t.String({ description: "Measures only keys with this prefix." })),
    ...BudgetsQuery.properties,
    ...TimeoutQuery.properties,
  },
  noExtraProperties,
);

const keyUsage = {
  keys: Count,
  key_bytes: describedCount("The memory of the keys and their current values."),
  history_bytes: describedCount("The memory of old versions, including those of deleted keys."),
};
const ownedUsage = {
  leases: Count,
  lease_bytes: Count,
  sessions: Count,
  results: describedCount("Cached results of writes, including those in sessions."),
  result_bytes: describedCount("The memory of the sessions and the cached results."),
};
const holder = {
  kind: OneOf(HOLDER_KINDS, {
    description:
      "`others` combines the holders that the caller may not see and those beyond the limit. " +
      "`none` is what belongs to no account or connection.",
  }),
  name: OrNull(Type.String(), {
    description: "The name of the account, the address of the connection, or `host:*` for several.",
  }),
};

const PrefixUsage = named("PrefixUsage", "The memory of the readable keys with one prefix.", {
  prefix: Type.String(),
  prefix_encoding: Type.Optional(
    Type.Literal("base64", { description: "Present if `prefix` is base64-encoded bytes." }),
  ),
  is_key: Type.Boolean({
    description: "Whether `prefix` is a single key, or the beginning of a long one.",
  }),
  ...keyUsage,
  writers: Type.Array(Type.String(), {
    description: `Up to ${USAGE_WRITERS_SHOWN} accounts that may write here, but not to all keys.`,
  }),
});
const OwnerUsage = named("OwnerUsage", "The leases, sessions and cached results of an account.", {
  ...holder,
  ...ownedUsage,
});
const BudgetUsage = named("BudgetUsage", "A budget of one node, and who holds it.", {
  name: Type.String({ description: "Such as `watches` or `large_responses`." }),
  unit: OneOf(["count", "bytes"]),
  capacity: Count,
  used: Count,
  holders: Type.Array(responseObject({ ...holder, amount: Count }), {
    description: "Largest first.",
  }),
});

const budgets = { node: Count, budgets: Type.Array(BudgetUsage) };
export const BudgetsAnswer = named("BudgetsAnswer", "The budgets of one node.", budgets);

export const UsageAnswer = named(
  "UsageAnswer",
  "What holds the memory of the store, and the budgets of the responding node.",
  {
    revision: Count,
    quota: OrNull(responseObject({ state: OneOf(QUOTA_STATES), bytes: Count, node_id: Count }), {
      description: "The smallest memory quota of a voter, or null if there is none.",
    }),
    total: responseObject({ ...keyUsage, ...ownedUsage }, "The whole store."),
    selected: responseObject(keyUsage, "The keys with the prefix that the caller may read."),
    kept_jobs: responseObject(
      keyUsage,
      "Those of them that queues keep of jobs: results for `keepMs`, and markers of `once`.",
    ),
    prefixes: Type.Array(PrefixUsage, {
      description: "The largest first. A prefix includes the longer ones within it.",
    }),
    owners: Type.Array(OwnerUsage, { description: "Largest first." }),
    ...budgets,
  },
);
