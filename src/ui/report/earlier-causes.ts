/**
 * Derives causes from the sentences that releases up to 0.4.0 recorded. No other code matches a
 * sentence. Those sentences cannot change, and the causes of later releases are never derived.
 */
import type { Transition } from "../../client/index";
import type { TransitionCause } from "../../model/causes";

const UNITS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  bytes: 1,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
};

/** Reads a duration or a size, such as "1.5 s" or "4 MiB". */
function amount(text = ""): number {
  const [count, unit = ""] = text.split(" ");
  return Math.round(Number(count) * (UNITS[unit] ?? 1));
}

const ids = (text = ""): readonly number[] => (text.match(/\d+/g) ?? []).map(Number);

type Rule = readonly [
  pattern: RegExp,
  read: (groups: readonly string[], transition: Transition) => TransitionCause,
];

const RAFT: readonly Rule[] = [
  [
    /^node (\d+) is the leader/,
    ([id], { term }) => ({ kind: "following", node: Number(id), term }),
  ],
  [
    /^received no message from node (\d+) for (.*)/,
    ([id, time]) => ({ kind: "lease_ended", node: Number(id), ms: amount(time) }),
  ],
  [/^lost its connections .* node (\d+)/, ([id]) => ({ kind: "leader_closed", node: Number(id) })],
  [/^had no connection .* for (.*)/, ([time]) => ({ kind: "no_connection", ms: amount(time) })],
  [/^had no contact .* for (.*)/, ([time]) => ({ kind: "no_contact", ms: amount(time) })],
  [/the only voter/, () => ({ kind: "only_voter" })],
  [/^node (\d+) transfers leadership/, ([id]) => ({ kind: "chosen", node: Number(id) })],
  [/^voted for node (\d+)/, ([id], { term }) => ({ kind: "voted", node: Number(id), term })],
  [
    /^won .* of (\d+) votes \((.*)\)/,
    ([count, list], { term }) => ({ kind: "won", term, nodes: ids(list), voters: Number(count) }),
  ],
  [
    /^transfers leadership to node (\d+)(: its own disk is full)?/,
    ([id, full]) => ({
      kind: "transferring",
      node: Number(id),
      code: full ? "disk_full" : "requested",
    }),
  ],
  [/^accepts no requests/, () => ({ kind: "leaving" })],
  [
    /^had contact with \d+ of (\d+) voters \((.*)\) within ([^,]*)/,
    ([count, list, time]) => ({
      kind: "no_quorum",
      nodes: ids(list),
      voters: Number(count),
      ms: amount(time),
    }),
  ],
  [/^writes made no progress for (.*)/, ([time]) => ({ kind: "no_progress", ms: amount(time) })],
];

const LINK: readonly Rule[] = [
  [/node (\d+): connection refused$/, ([id]) => ({ kind: "not_listening", node: Number(id) })],
  [
    /node (\d+): silent for (.*)/,
    ([id, time]) => ({ kind: "silent", node: Number(id), ms: amount(time) }),
  ],
  [
    /^node (\d+) refuses this node: (.*)/,
    ([id, text = ""]) => ({ kind: "refused", node: Number(id), code: "", text }),
  ],
  [
    /^this node refuses node (\d+): (.*)/,
    ([id, text = ""]) => ({ kind: "refusing", node: Number(id), code: "", text }),
  ],
];

const WRITES: readonly Rule[] = [
  [
    /; the data uses ([\d.]+ \w+) of ([\d.]+ \w+)$/,
    ([used, quota], { reason, to }) => {
      const code = reason.startsWith("the memory quota is nearly full") ? "rejecting" : "full";
      const sizes = { bytes: amount(used), quota: amount(quota) };
      return { kind: "quota", code: to === "quota_full" ? code : "free", ...sizes };
    },
  ],
  [
    /raised the (\w+) alarm/,
    ([name]) => ({ kind: "alarm", code: name === "CORRUPT" ? "corrupt" : "no_space" }),
  ],
  [/(?:waited|no progress) for ([\d.]+ \w+)/, ([time]) => ({ kind: "stalled", age: amount(time) })],
];

const RULES: Readonly<Record<string, readonly Rule[]>> = {
  raft: RAFT,
  link: LINK,
  writes: WRITES,
  disk: [
    [/syncs take (.*)/, ([time]) => ({ kind: "syncs", ms: amount(time), age: amount(time) })],
    [/not completed a write for (.*)/, ([time]) => ({ kind: "stalled", age: amount(time) })],
  ],
  membership: [
    [
      /voters: ([^;(]*)(?:; learners: ([^;(]*))?/,
      ([voters, learners]) => ({
        kind: "members",
        names: {},
        nodes: ids(voters),
        learners: ids(learners),
      }),
    ],
  ],
  recovery: [[/^start (\d+)/, ([start]) => ({ kind: "started", start: Number(start) })]],
  member: [[/ replaces node (\d+) /, ([id]) => ({ kind: "replaced", node: Number(id) })]],
  commits: [[/, (\d+) ms /, ([ms]) => ({ kind: "resumed", ms: Number(ms) })]],
  process: [[/ stalled for (\d+) ms/, ([ms]) => ({ kind: "paused", ms: Number(ms) })]],
};

/** Returns null if the transition has no cause that a report needs. */
export function deriveCause(transition: Transition): TransitionCause | null {
  const { event, machine, reason } = transition;
  if (event === "node.damaged") return { kind: "admitted", code: "damaged" };
  const [kind = ""] = machine.split("/", 1);
  for (const [pattern, read] of Object.hasOwn(RULES, kind) ? (RULES[kind] ?? []) : []) {
    const groups = pattern.exec(reason)?.slice(1);
    if (groups !== undefined) return read(groups, transition);
  }
  return null;
}

/**
 * The list of what holds the memory quota, which ends a finding and quotes a key or a prefix. All
 * text after the first amount is dropped, because a name could imitate any delimiter.
 */
const MEMORY_HOLDERS = /(; (?:keys|leases|sessions and cached results) hold [\d.,]+ \w+).*/s;

export const removeEarlierMemoryHolders = (text: string): string =>
  text.replace(MEMORY_HOLDERS, "$1; balsa usage shows more");
