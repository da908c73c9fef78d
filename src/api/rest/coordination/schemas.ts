/** Request and response schemas of the lease, lock and election routes. */
import { Type } from "@sinclair/typebox";
import { DURATION_PATTERN } from "../../../base/durations";
import { LEASES_RENEWED_MAX } from "../../../model/limits";
import {
  Count,
  describedCount,
  Encoding,
  JsonValue,
  keyFields,
  Lease,
  named,
  noExtraProperties,
  OrNull,
  responseObject,
} from "../schemas";

const Ttl = Type.String({
  pattern: DURATION_PATTERN,
  error: "ttl must be a duration such as 500ms, 30s or 5m",
  description: "The TTL: how long the lease lasts without renewal. At least 2s.",
  examples: ["30s"],
});
export const GrantBody = Type.Object(
  { ttl: Ttl },
  { ...noExtraProperties, examples: [{ ttl: "30s" }] },
);
export const RenewBody = Type.Object(
  { leases: Type.Array(Lease, { minItems: 1, maxItems: LEASES_RENEWED_MAX }) },
  { ...noExtraProperties, examples: [{ leases: ["1204", "1207"] }] },
);

const Value = Type.Optional(
  Type.Unknown({
    description: "Any JSON value. Other clients can read it while you hold the lock.",
  }),
);
export const LockBody = Type.Object(
  { ttl: Type.Optional(Ttl), lease: Type.Optional(Lease), value: Value, encoding: Encoding },
  {
    ...noExtraProperties,
    default: {},
    description: "Pass either `ttl` to create a lease (default: 10s) or an existing `lease`.",
    examples: [{ ttl: "10s", value: "worker-1" }],
  },
);
export const ProclaimBody = Type.Object(
  { token: Count, value: JsonValue },
  { ...noExtraProperties, examples: [{ token: 1207, value: "worker-1" }] },
);

const Token = Type.Integer({
  minimum: 0,
  description: "The fencing token: the key's `create_revision`. It increases with every holder.",
});

const granted = {
  lease: Lease,
  ttl_ms: describedCount("The TTL, counted from when the request was sent."),
};
export const LeaseResponse = named(
  "LeaseAnswer",
  "A lease that was just granted or renewed.",
  granted,
  { examples: [{ lease: "1204", ttl_ms: 30_000 }] },
);
export const RenewedResponse = named(
  "RenewedAnswer",
  "The leases that were renewed. The others no longer exist.",
  { renewed: Type.Array(LeaseResponse) },
);
export const LeaseStatusResponse = named(
  "LeaseStatus",
  "A lease with its remaining time and its keys.",
  {
    ...granted,
    expires_in_ms: Count,
    owner: Type.Optional(
      Type.String({ description: "The account that granted it, if the caller may see it." }),
    ),
    key_count: Count,
    keys: Type.Array(responseObject(keyFields), {
      description: "The first 100 keys attached to the lease.",
    }),
  },
  {
    examples: [
      {
        lease: "1204",
        ttl_ms: 30_000,
        expires_in_ms: 29_990,
        key_count: 1,
        keys: [{ key: "services/a" }],
      },
    ],
  },
);
export const LeasesResponse = named("LeasePage", "A page of leases.", {
  items: Type.Array(LeaseStatusResponse),
  next_after: OrNull(
    Type.String({ description: "Pass it as `after` to get the next page. Null on the last page." }),
  ),
  revision: Count,
});
export const RevokeResponse = named(
  "RevokeAnswer",
  "A revoked lease, and how many keys were deleted with it.",
  { lease: Lease, deleted: Count },
);

export const LockResponse = named(
  "LockAnswer",
  "A lock that was acquired.",
  { name: Type.String(), ...keyFields, token: Token, ...granted },
  { examples: [{ name: "job", key: "job/4b6", token: 1207, lease: "1206", ttl_ms: 10_000 }] },
);
const Contender = named(
  "Leader",
  "The holder of a lock, an elected leader, or a client that waits to be one.",
  {
    ...keyFields,
    token: Token,
    lease: Type.Optional(Lease),
    value: { ...JsonValue, description: "The value that it has published." },
    encoding: Encoding,
  },
);
export const LockQueueResponse = named("LockQueue", "The holder of a lock and its waiters.", {
  name: Type.String(),
  holder: OrNull(Contender),
  waiting: Type.Array(Contender, { description: "In queue order." }),
});
export const LeaderResponse = named(
  "LeaderAnswer",
  "The leader of an election; null while there is none.",
  { name: Type.String(), leader: OrNull(Contender) },
);
export const LockTokenResponse = responseObject({ name: Type.String(), token: Token });
