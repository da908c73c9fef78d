/** Request and response schemas of the inspection routes. */

import { Type } from "@sinclair/typebox";
import { t } from "elysia";
import type { CauseFields } from "../../../model/causes";
import { TRANSITIONS_ITEMS_DEFAULT, TRANSITIONS_ITEMS_MAX } from "../../../model/limits";
import { ROLES } from "../../../model/types";
import { from, limit } from "../request-schemas";
import { Count, named, noExtraProperties, OneOf, OrNull, responseObject } from "../schemas";

const Millis = Type.Number({ description: "In ms." });
const times = {
  monotonic_ms: Type.Number({ description: "In ms, from an arbitrary start." }),
  wall_ms: Type.Number({ description: "In ms since the epoch." }),
};
const Path = Type.String({
  description: "The dotted path of a state in the statechart.",
  examples: ["leader.serving"],
});

export const InspectAnswer = named("InspectAnswer", "The state machines of a node.", {
  node: Count,
  ...times,
  first_seq: Count,
  last_seq: Count,
  machines: Type.Array(
    responseObject({
      machine: Type.String({ examples: ["raft", "replicator/2"] }),
      chart: OrNull(Type.String()),
      state: Path,
      in_state_ms: Millis,
      seq: OrNull(Type.Integer({ description: "The transition that entered this state." })),
      context: Type.Record(Type.String(), Type.Unknown()),
    }),
  ),
});

const Ids = Type.Array(Count);
const Cause = named(
  "TransitionCause",
  "Why a transition happened. Its `kind` determines which other fields it has.",
  {
    kind: Type.String({ examples: ["no_contact", "paused"] }),
    ...Type.Partial(
      Type.Object({
        node: Count,
        nodes: Ids,
        learners: Ids,
        names: Type.Record(Type.String(), Type.String(), { description: "By member ID." }),
        term: Count,
        index: Count,
        voters: Type.Integer({ description: "The number of voters." }),
        ms: Millis,
        age: Type.Number({ description: "How long ago the new state began, in ms." }),
        start: Type.Integer({ description: "How often a node has started on its data directory." }),
        time: Type.Number({ description: "The wall clock of a peer, in ms since the epoch." }),
        bytes: Count,
        quota: Type.Integer({ description: "In bytes." }),
        code: Type.String(),
        text: Type.String({ description: "A quotation, for display only." }),
      } satisfies Record<keyof CauseFields, unknown>),
    ).properties,
  },
);

export const TransitionItem = named(
  "Transition",
  "A change of a machine's state, as its node reports it.",
  {
    seq: Count,
    node: Count,
    machine: Type.String(),
    from: OrNull(Path),
    event: Type.String({ examples: ["AppendEntries", "after electionTimeout"] }),
    to: OrNull(Path),
    term: Count,
    index: OrNull(Count),
    cause: Type.Optional(
      OrNull(Cause, { description: "Absent if a release up to 0.4.0 recorded the transition." }),
    ),
    reason: Type.String({ examples: ["had no contact with a leader for 612 ms"] }),
    ...times,
  },
);
export const TransitionsAnswer = named("TransitionsAnswer", "A page of transitions.", {
  items: Type.Array(TransitionItem),
  next_from: Count,
  first_seq: Count,
  last_seq: Count,
});

export const ChartAnswer = named("ChartAnswer", "The definition of a machine.", {
  chart: Type.String(),
  charts: Type.Array(Type.String()),
  states: Type.Array(
    responseObject({
      id: Path,
      key: Type.String(),
      parent: OrNull(Path),
      type: Type.String({ examples: ["atomic", "compound", "final"] }),
      initial: OrNull(Path),
      entry: Type.Array(Type.String()),
      exit: Type.Array(Type.String()),
      runs: Type.Array(responseObject({ id: Type.String(), machine: Type.String() })),
    }),
  ),
  transitions: Type.Array(
    responseObject({
      from: Path,
      event: Type.String({ description: "Empty for an eventless transition." }),
      guard: OrNull(Type.String()),
      actions: Type.Array(Type.String()),
      to: OrNull(Path),
    }),
  ),
  mermaid: Type.String(),
});

const Rate = OrNull(Type.Number({ description: "Per second; null in the first sample." }));
const Percentile = OrNull(Type.Number({ description: "In ms; null if there was no request." }));
const RequestsAnswer = named("RequestRates", "Counts, rates and latencies of requests.", {
  under_way: Count,
  total: Count,
  failed: Count,
  per_second: Rate,
  p50_ms: Percentile,
  p90_ms: Percentile,
  p99_ms: Percentile,
});
const Counts = Type.Record(Type.String(), Type.Number());
const Transfer = responseObject({
  snapshot_index: Count,
  acknowledged_bytes: Count,
  sent_bytes: Count,
  total_bytes: Count,
});
export const LiveAnswer = named(
  "LiveAnswer",
  "A node's progress and load, and the state of its peers.",
  {
    node: Count,
    ...times,
    last_seq: Count,
    state: Path,
    role: OneOf(ROLES),
    term: Count,
    leader_id: OrNull(Count),
    ready: Type.Boolean(),
    trouble: OrNull(Type.String({ description: "What is wrong, in one sentence." })),
    log: responseObject({
      base_index: Count,
      snapshot_index: OrNull(Count),
      applied_index: Count,
      commit_index: Count,
      durable_index: Count,
      last_index: Count,
      bytes_written: Count,
      syncs: Count,
    }),
    store: responseObject({ keys: Count, leases: Count, revision: Count }),
    watches: Count,
    disk: responseObject({ has_room: Type.Boolean(), full: Type.Boolean() }),
    interval_ms: OrNull(Count),
    entries_per_second: Rate,
    syncs_per_second: Rate,
    writes: RequestsAnswer,
    reads: RequestsAnswer,
    peers: Type.Array(
      responseObject({
        id: Count,
        voter: Type.Boolean(),
        healthy: Type.Boolean(),
        last_contact_ms: OrNull(Millis),
        link: OrNull(Type.String()),
        reason: OrNull(Type.String()),
        replicator: OrNull(Path),
        match_index: OrNull(Count),
        next_index: OrNull(Count),
        in_flight: OrNull(Count),
        snapshot: OrNull(Transfer),
        sent: Counts,
        received: Counts,
      }),
    ),
  },
);

const durations = {
  total: Count,
  p50_ms: Percentile,
  p90_ms: Percentile,
  p99_ms: Percentile,
  max_ms: Percentile,
};
const IntervalRequests = named(
  "IntervalRequests",
  "The reads or writes of keys that completed on a node in one interval.",
  {
    ...durations,
    failed: Type.Integer({ description: "How many of them the cluster could not serve." }),
    errors: Type.Record(Type.String(), Type.Number(), { description: "`failed` by error code." }),
  },
);
const LoadInterval = named(
  "LoadInterval",
  "A node's load in the interval that ends at this time.",
  {
    ...times,
    interval_ms: Millis,
    entries: Type.Integer({ description: "By how much the commit index advanced." }),
    writes: IntervalRequests,
    reads: IntervalRequests,
    syncs: responseObject(durations),
  },
);
const Phase = (waitedFor: string) =>
  Type.Optional(Type.Number({ description: `The wait for ${waitedFor}, in ms.` }));
const SlowRequest = named(
  "SlowRequest",
  "The slowest read or write of an interval, which completed at this time.",
  {
    ...times,
    kind: OneOf(["read", "write"] as const),
    result: Type.String({ description: "`ok` or an error code." }),
    total_ms: Millis,
    queue_ms: Type.Number({ description: "The wait for a leader or an earlier batch, in ms." }),
    sync_ms: Phase("this node's disk"),
    replication_ms: Phase("a quorum"),
    apply_ms: Phase("this node to apply the log"),
    leader_ms: Phase("the leader, to which the write was forwarded"),
    count: Type.Integer({ description: "The slow requests of this kind in the same interval." }),
  },
);
export const LoadAnswer = named("LoadAnswer", "A node's recent load and slow requests.", {
  node: Count,
  ...times,
  intervals: Type.Array(LoadInterval, { description: "Oldest first. The last can be shorter." }),
  slow_requests: Type.Array(SlowRequest, { description: "Oldest first." }),
  slow_requests_total: Type.Integer({ description: "Since the node started." }),
});

export const SettingsAnswer = named("SettingsAnswer", "A node's flags, without secrets.", {
  node: Count,
  version: OrNull(Type.String()),
  settings: Type.Array(
    responseObject({
      name: Type.String({ examples: ["election-timeout"] }),
      value: OrNull(Type.String({ description: "Null for a secret." })),
      is_default: Type.Boolean(),
    }),
  ),
});

const says = Type.String({ description: "One sentence." });
export const WhyAnswer = named("WhyAnswer", "A node's diagnosis of itself and its cluster.", {
  node: Count,
  name: Type.Optional(Type.String({ description: "The `--name` of the node, if it has one." })),
  ...times,
  ok: Type.Boolean(),
  summary: says,
  memory_holders: Type.Optional(
    Type.String({ description: "The part of the sentences that says what holds the quota." }),
  ),
  facts: Type.Array(
    responseObject({
      about: Type.String({ examples: ["leader", "disk", "follower/2"] }),
      ok: Type.Boolean(),
      says,
      numbers: Type.Record(Type.String(), Type.Union([Type.Number(), Type.String(), Type.Null()])),
    }),
  ),
  leader: responseObject({
    id: OrNull(Count),
    ok: Type.Boolean(),
    says,
    voters: Count,
    needed: Count,
    reachable: Count,
  }),
  ready: responseObject({ ok: Type.Boolean(), says }),
  writes: responseObject({
    ok: Type.Boolean(),
    code: Type.String({ examples: ["flowing", "no_quorum", "disk_full"] }),
    says,
    under_way: Count,
    limit: Count,
  }),
  last_election: OrNull(responseObject({ term: Count, leader_id: Count, says, ...times })),
  followers: Type.Array(
    responseObject({
      id: Count,
      ok: Type.Boolean(),
      code: Type.String({ examples: ["in_step", "link_down", "slow_disk"] }),
      says,
      match_index: Count,
      behind: Count,
    }),
  ),
});

const MACHINE_NAME_MAX = 64;
const machine = (description: string) =>
  t.Optional(
    t.String({
      minLength: 1,
      maxLength: MACHINE_NAME_MAX,
      error: `machine must be a name of 1 to ${MACHINE_NAME_MAX} characters`,
      description,
      examples: ["raft"],
    }),
  );
export const TransitionsQuery = t.Object(
  {
    machine: machine("A machine such as `raft` or `replicator/2`, or a kind such as `replicator`."),
    from: from(
      "a sequence number",
      "The first sequence number to return. Default: the oldest one retained.",
    ),
    limit: limit(TRANSITIONS_ITEMS_MAX, TRANSITIONS_ITEMS_DEFAULT),
  },
  noExtraProperties,
);
export const ChartQuery = t.Object(
  { machine: machine("The name of a machine, a kind of machine or a chart. Default: `raft`.") },
  noExtraProperties,
);
