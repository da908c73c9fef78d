/** The decision table of `decideFounding`, its messages in the manual, and the pledges. */
import { expect, test } from "bun:test";
import { decodeInquiryReply, encodeInquiryReply } from "../../../src/codec/inquiries";
import { decideFounding, needsBackup } from "../../../src/machines/enrollment/founding";
import { replyToInquiry } from "../../../src/machines/enrollment/replies";
import { describeWait, WAIT_REASONS } from "../../../src/machines/enrollment/wait-reasons";
import { describeLostMajority } from "../../../src/machines/lost-majority";
import { nextGeneration } from "../../../src/model/lineage";
import { findObjection } from "../../../src/program/founding/empty-founder";
import { readPage } from "../../support/markdown";

const [OWN, OTHER] = ["1".repeat(32), "2".repeat(32)];
const FILE = { kind: "opened", path: "monday", checksum: 1 };
const LATEST = {
  kind: "found",
  cluster: "lost",
  wasRestored: false,
  restores: "other",
  alternatives: [],
  overlapping: [],
};

const [EMPTY, DOWN] = [{ kind: "empty" }, { kind: "failed" }];
const having = (...voters: object[]) => ({ voters, learners: [], removed: [] });
const member = (fields = {}) => ({
  ...{ kind: "member", clusterId: OWN, hasLeader: true, founders: having(), committed: having() },
  ...fields,
});
const withNamesake = (fields = {}) =>
  member({ committed: having({ id: 1, name: "a", peerAddress: "a", diskId: "old", ...fields }) });

/** The meaning of each phrase in the first three columns of `TABLE`. */
const NODES = {
  empty: {},
  restoring: { restoreFile: "backups", backup: FILE },
  "balsa restore": { restoreFile: "backups", backup: FILE, mustFound: true },
  pinned: { pinnedCluster: OWN },
  removed: { formerCluster: OWN },
  damaged: { formerCluster: OWN, damage: { clusterId: OWN, diskId: "damaged" } },
};
const PEERS = {
  "all empty": [EMPTY, EMPTY, EMPTY],
  "one unreachable": [EMPTY, EMPTY, DOWN],
  "one with other flags": [EMPTY, EMPTY, { ...EMPTY, plan: "other" }],
  "one removed": [EMPTY, EMPTY, { kind: "removed", clusterId: OWN }],
  "a cluster without its name": [EMPTY, member(), DOWN],
  "a cluster with its name": [EMPTY, withNamesake(), DOWN],
  "a cluster with its name at another address": [EMPTY, withNamesake({ peerAddress: "z" }), DOWN],
  "a cluster that has admitted it": [EMPTY, withNamesake({ diskId: "a" }), DOWN],
  "a cluster without a leader": [EMPTY, member({ hasLeader: false }), EMPTY],
  "a cluster that a recovery has left behind": [
    EMPTY,
    member({ hasLeader: false }),
    { kind: "removed", clusterId: OWN, exclusion: { address: "z", successor: OTHER } },
  ],
  "a recovered cluster without a leader": [
    EMPTY,
    member({ clusterId: nextGeneration(OWN, OTHER), hasLeader: false }),
    DOWN,
  ],
  "another cluster": [EMPTY, member({ clusterId: OTHER }), DOWN],
  "two clusters": [EMPTY, member(), member({ clusterId: OTHER })],
  "both sides of a recovery": [EMPTY, member(), member({ clusterId: nextGeneration(OWN, OTHER) })],
  "another process at its address": [{ ...EMPTY, diskId: "other" }, member(), DOWN],
};
const BACKUPS = {
  none: {},
  "given up": { listing: LATEST, abandonedClusters: ["lost"] },
  "newer backup": { listing: LATEST },
  "already restored": { listing: { ...LATEST, wasRestored: true, restores: "latest_at_location" } },
  "cannot be listed": { listing: { kind: "unlistable" } },
  "same file": { listing: { ...LATEST, restores: "latest_at_location" } },
  "different files": { ofC: { backup: { ...FILE, path: "tuesday", checksum: 2 } } },
  "one unreadable": { ofC: { backup: { kind: "unreadable", reason: "it is missing" } } },
  "one not yet open": { ofC: { backup: undefined } },
};

/** What node "a" knows. Its empty peers have pledged, and `ofC` changes the reply of "c". */
function applicantOf(node, replies, { ofC, ...backups } = {}) {
  const { backup } = node;
  const pledge = backup ? "a,b,c/1" : "a,b,c";
  const survey = ["a", "b", "c"].map((name, at) => {
    const reply = { name, diskId: name, plan: "p", pledge, backup, ...replies[at] };
    return { name, address: name, reply: name === "c" ? { ...reply, ...ofC } : reply };
  });
  return {
    ...{ naming: { name: "a", address: "a" }, plan: "p", diskId: "a", pledge: null, survey },
    ...{ pinnedCluster: null, formerCluster: null, restoreFile: null, abandonedClusters: [] },
    ...{ mustFound: false, listing: null, backup: null, ...node, ...backups },
  };
}
const decide = (applicant) => decideFounding(applicant, applicant);

/** This node, its peers, the backups, and the decision or reason to wait. Commas mean "or". */
const TABLE = [
  ["empty", "all empty", "none, given up", "found"],
  ["restoring, balsa restore", "all empty", "same file, given up", "found"],
  ["balsa restore", "all empty", "newer backup, already restored, cannot be listed", "found"],
  ["empty, restoring, pinned, removed, damaged", "a cluster without its name", "any", "join"],
  ["empty, restoring, pinned, removed, damaged", "a cluster with its name", "any", "replace"],
  ["any", "a cluster that has admitted it", "any", "start"],
  [
    "empty, restoring, balsa restore",
    "one unreachable, one with other flags, one removed",
    "none",
    "not_all_empty",
  ],
  ["empty, restoring", "all empty, one unreachable", "newer backup", "earlier_cluster"],
  ["restoring", "all empty, one unreachable", "already restored", "restore_unconfirmed"],
  ["empty, restoring", "all empty, one unreachable", "cannot be listed", "unlistable"],
  ["restoring, balsa restore", "all empty", "different files", "backups_differ"],
  ["restoring, balsa restore", "all empty", "one unreadable", "backup_unreadable"],
  ["restoring, balsa restore", "all empty", "one not yet open", "backup_pending"],
  [
    "balsa restore",
    "a cluster with its name, a cluster without its name",
    "any",
    "cluster_running",
  ],
  ["pinned", "all empty, one unreachable", "any", "pinned"],
  ["pinned", "another cluster", "any", "pinned_elsewhere"],
  ["empty, pinned, removed, damaged", "a cluster without a leader", "any", "no_leader"],
  ["restoring, balsa restore", "a cluster without a leader", "any", "data_remains"],
  ["any", "a cluster that a recovery has left behind", "any", "left_behind"],
  ["removed, damaged", "a recovered cluster without a leader", "any", "left_behind"],
  ["empty, pinned", "a recovered cluster without a leader", "any", "no_leader"],
  ["empty, restoring, balsa restore", "two clusters", "any", "several_clusters"],
  ["any", "both sides of a recovery", "any", "split_by_recovery"],
  ["removed", "all empty, one unreachable, another cluster", "any", "removed"],
  ["damaged", "all empty, one unreachable, another cluster", "any", "damaged"],
  ["removed, damaged", "a cluster with its name at another address", "any", "replaced"],
  ["any", "another process at its address", "any", "address_taken"],
];

function meaningsOf(cell: string, meanings: object): object[] {
  const phrases = cell === "any" ? Object.keys(meanings) : cell.split(", ");
  expect(meanings).toContainKeys(phrases);
  return phrases.map((phrase) => meanings[phrase]);
}

/** The words by which the manual lists the reasons to wait. */
const QUOTES = [...readPage("docs/reference/founding.md").matchAll(/^- \*\*"(.+)"\*\*/gm)].map(
  ([, quote]) => quote,
);

const applicantsOf = ([nodes, peers, backups]: string[]) =>
  meaningsOf(nodes, NODES).flatMap((node) =>
    meaningsOf(peers, PEERS).flatMap((replies) =>
      meaningsOf(backups, BACKUPS).map((found) => applicantOf(node, replies, found)),
    ),
  );

test.each(TABLE)("%s | %s | %s | %s", (nodes, peers, backups, expected) => {
  for (const applicant of applicantsOf([nodes, peers, backups])) {
    const { kind, reason } = decide(applicant);
    expect(reason?.kind ?? kind).toBe(expected);
  }
});

test("the table has every reason to wait, and the manual quotes each one's message", () => {
  const rows = TABLE.filter((row) => WAIT_REASONS.includes(row[3]));
  expect(new Set(rows.map((row) => row[3]))).toEqual(new Set(WAIT_REASONS));
  const messages = rows
    .flatMap(applicantsOf)
    .map((applicant) => describeWait(decide(applicant).reason, applicant));
  messages.push(describeLostMajority({ lost: ["b", "c"], survivors: ["a"] }));
  const backups = { kind: "found", cluster: "old", takenAt: "noon", restores: "other" };
  messages.push(findObjection({ restoreFile: null, mustRestore: false }, backups));
  expect(messages.filter((text) => !QUOTES.some((quote) => text.includes(quote)))).toEqual([]);
  expect(QUOTES.filter((quote) => !messages.some((text) => text.includes(quote)))).toEqual([]);
});

const restoring = (changes = {}) => applicantOf(NODES.restoring, PEERS["all empty"], changes);

test.each([
  ["a peer has not pledged", { ofC: { pledge: null } }, { kind: "pledge", pledge: "a,b,c/1" }],
  ["a peer has pledged another file", { ofC: { pledge: "a,b,c/2" } }, { kind: "await_pledges" }],
  ["a peer has restarted", { pledge: "a,b,old/1" }, { kind: "renew" }],
  ["a file has changed", { pledge: "a,b,c/1", ...BACKUPS["different files"] }, { kind: "renew" }],
  ["all have pledged", {}, { kind: "found", admission: { nodeId: 1, checksum: 1 } }],
])("a founder takes the next step if %s", (_, changes, expected) => {
  expect(decide(restoring(changes))).toMatchObject(expected);
});

test("a late founder restores its pledged backup, and a learner restores nothing", () => {
  const admitting = withNamesake({ diskId: "a" });
  const checksumIn = (cluster: object) =>
    decide(applicantOf(NODES.restoring, [EMPTY, cluster, DOWN])).admission.checksum;
  expect(checksumIn({ ...admitting, founders: admitting.committed })).toBe(1);
  expect(checksumIn(admitting)).toBeNull();
});

test("the backup is opened only for founding, and never again after a pledge", () => {
  expect(needsBackup(restoring())).toBe(true);
  expect(needsBackup(restoring({ pledge: "a,b,c/1" }))).toBe(false);
  expect(needsBackup(restoring(BACKUPS["newer backup"]))).toBe(false);
  expect(needsBackup(restoring({ ofC: member() }))).toBe(false);
});

test("founders with different backups name every file", () => {
  const applicant = restoring(BACKUPS["different files"]);
  expect(describeWait(decide(applicant).reason, applicant)).toEndWith(
    "(a has monday with checksum 1; b has monday with checksum 1; c has tuesday with checksum 2)",
  );
});

test.each([null, { ...FILE, checksum: 2 ** 32 - 1 }, { kind: "unreadable", reason: "gone" }])(
  "a reply carries the backup %j",
  (backup) => {
    const bytes = encodeInquiryReply(replyToInquiry(restoring({ backup })));
    expect(decodeInquiryReply(bytes).backup ?? null).toEqual(backup);
  },
);

test("a node that a recovery has removed offers a choice of sides, and no other recovery", () => {
  const node = { ...NODES.removed, exclusion: { address: "z", successor: OTHER } };
  const applicant = applicantOf(node, [DOWN, member({ hasLeader: false }), DOWN]);
  const message = describeWait(decide(applicant).reason, applicant);
  expect(message).toMatch(/newer writes, so choose a side.*Rival clusters.*keep this node stopped/);
  expect(message).not.toContain("balsa recover");
});
