/** What routes of leases, locks and elections take and answer. */
import { Type } from "@sinclair/typebox";
import { DURATION_PATTERN } from "../../base/durations";
import { LEASES_RENEWED_MAX } from "../../model/limits";
import { answer, Count, closed, Encoding, JsonValue, keyFields, Lease, OrNull } from "../schemas";

const Ttl = Type.String({
  pattern: DURATION_PATTERN,
  error: "ttl must be a duration such as 500ms, 30s or 5m",
  description: "How long it lasts without being renewed, at least 2s.",
  examples: ["30s"],
});
export const GrantBody = Type.Object({ ttl: Ttl }, closed);
export const RenewBody = Type.Object(
  { leases: Type.Array(Lease, { minItems: 1, maxItems: LEASES_RENEWED_MAX }) },
  { ...closed, examples: [{ leases: ["1204", "1207"] }] },
);

const Value = Type.Optional(
  Type.Unknown({ description: "What others are told of the one who holds it; any JSON value." }),
);
export const LockBody = Type.Object(
  { ttl: Type.Optional(Ttl), lease: Type.Optional(Lease), value: Value, encoding: Encoding },
  {
    ...closed,
    default: {},
    description: "Either `ttl` for a lease of its own, 10s where absent, or a `lease` that exists.",
    examples: [{ ttl: "10s", value: "worker-1" }],
  },
);
export const ProclaimBody = Type.Object({ token: Count, value: JsonValue }, closed);

const Token = Type.Integer({
  minimum: 0,
  description: "Greater for each holder than for the one before: the key's `create_revision`.",
});

const granted = { lease: Lease, ttl_ms: Count };
/** Counted from the sending of the request. */
export const LeaseAnswer = answer(granted, { examples: [{ lease: "1204", ttl_ms: 30_000 }] });
export const RenewedAnswer = answer(
  { renewed: Type.Array(LeaseAnswer) },
  "Those that are there. The others have ended.",
);
export const LeaseStatusAnswer = answer(
  {
    ...granted,
    expires_in_ms: Count,
    key_count: Count,
    keys: Type.Array(answer(keyFields), { description: "The first 100 keys that end with it." }),
  },
  {
    examples: [
      {
        ...{ lease: "1204", ttl_ms: 30_000, expires_in_ms: 29_990 },
        ...{ key_count: 1, keys: [{ key: "services/a" }] },
      },
    ],
  },
);
export const LeasesAnswer = answer({
  items: Type.Array(LeaseStatusAnswer),
  next_after: OrNull(Type.String({ description: "`after` for the next page; null on the last." })),
  revision: Count,
});
export const RevokeAnswer = answer(
  { lease: Lease, deleted: Count },
  "How many keys ended with it.",
);

export const LockAnswer = answer(
  { name: Type.String(), ...keyFields, token: Token, ...granted },
  { examples: [{ name: "job", key: "job/4b6", token: 1207, lease: "1206", ttl_ms: 10_000 }] },
);
const Place = answer({
  ...keyFields,
  token: Token,
  lease: Type.Optional(Lease),
  value: JsonValue,
  encoding: Encoding,
});
export const LockQueueAnswer = answer({
  name: Type.String(),
  holder: OrNull(Place),
  waiting: Type.Array(Place, { description: "In the order in which they will get it." }),
});
export const LeaderAnswer = answer({ name: Type.String(), leader: OrNull(Place) });
export const ReleaseAnswer = answer({ name: Type.String(), token: Token });
