/** What a node that is not a member concludes from the replies of its peers. */
import { expect, test } from "bun:test";
import { decideFounding } from "../../../src/machines/enrollment/founding";
import * as rules from "../../../src/machines/enrollment/survey";
import { describeWait } from "../../../src/machines/enrollment/wait-reasons";
import { nextGeneration } from "../../../src/model/lineage";

const NAMES = ["a", "b", "c"];
const memberOf = (name: string, id: number, fields = {}) => ({
  ...{ id, name, peerAddress: `${name}:1`, diskId: `old ${name}` },
  ...fields,
});
const configurationOf = (...voters: object[]) => ({ voters, learners: [], removed: [] });
const FOUNDERS = configurationOf(...NAMES.map((name, at) => memberOf(name, at + 1)));
const OTHERS = FOUNDERS.voters.slice(1);

const down = () => ({ kind: "failed", reason: "down" });
const empty =
  (fields = {}) =>
  (name: string) => ({ kind: "empty", name, diskId: name, plan: "p", pledge: null, ...fields });
const removed = (name: string) => ({ kind: "removed", name, diskId: name, clusterId: "x" });
const member =
  (fields = {}) =>
  (name: string) => ({
    ...{ kind: "member", diskId: `old ${name}`, clusterId: "x", hasLeader: true },
    ...{ founders: FOUNDERS, committed: FOUNDERS, committedIndex: 1, ...fields },
  });
/** A member whose committed configuration has `own` in place of the founder "a". */
const having = (...own: object[]) => member({ committed: configurationOf(...OTHERS, ...own) });

const surveyOf = (replies: readonly ((name: string) => object)[]) =>
  replies.map((reply, at) => ({
    name: NAMES[at],
    address: `${NAMES[at]}:1`,
    reply: reply(NAMES[at]),
  }));
const APPLICANT = {
  pinnedCluster: null,
  naming: { name: "a", address: "a:1" },
  plan: "p",
  oppositePlan: "opposite",
  diskId: "a",
  pledge: null,
  restoreFile: null,
  listing: null,
  backup: null,
};

/** Summarizes the decision of node "a". */
function conclude(formerCluster: string | null, ...replies: ((name: string) => object)[]): string {
  const applicant = { ...APPLICANT, formerCluster, survey: surveyOf(replies) };
  const { admission, pledge, reason, replaces, sponsor } = decideFounding(applicant, applicant);
  if (admission) return `start as node ${admission.nodeId} of ${admission.clusterId}`;
  if (sponsor) return `ask ${sponsor.name} to replace ${replaces ?? undefined}`;
  return pledge ? `pledge ${pledge}` : describeWait(reason, applicant);
}

test("a damaged node at a new address replaces its own record, but not that of a successor", () => {
  const survey = surveyOf([
    empty(),
    having(memberOf("a", 1, { diskId: "d", peerAddress: "old:1" })),
  ]);
  const successorOf = (diskId: string) =>
    rules.findSuccessor({ ...APPLICANT, survey, formerCluster: "x", damage: { diskId } });
  expect([successorOf("d"), successorOf("earlier")?.id]).toEqual([null, 1]);
});

const NOT_ALL_EMPTY = "a new cluster is founded only when all peers answer that they are empty";
const asFounder = configurationOf(memberOf("a", 1, { diskId: "a" }), ...OTHERS);

test.each([
  ["pledge a,b,c", [empty(), empty(), empty()]],
  ["pledge a,b", [down, empty()]],
  [`${NOT_ALL_EMPTY} (c at c:1: down)`, [empty(), empty(), down]],
  [`${NOT_ALL_EMPTY} (b has data of cluster x)`, [empty(), removed]],
  [`${NOT_ALL_EMPTY} (z answers at b:1, instead of b)`, [empty(), empty({ name: "z" })]],
  [
    `${NOT_ALL_EMPTY} (b has other --peers or another --cluster-token)`,
    [empty(), empty({ plan: "q" })],
  ],
  [`${NOT_ALL_EMPTY} (b has --restore, unlike this node)`, [empty(), empty({ plan: "opposite" })]],
  ["another process answers at a:1, the address of a in --peers", [member(), member()]],
  ["ask c to replace 1", [empty(), member(), member({ committedIndex: 2 })]],
  ["ask b to replace 1", [down, member(), member({ hasLeader: false, committedIndex: 2 })]],
  ["ask b to replace 4", [empty(), having(memberOf("a", 4, { peerAddress: "z:1" }))]],
  ["ask b to replace undefined", [empty(), having()]],
  ["start as node 4 of x", [empty(), member(), having(memberOf("a", 4, { diskId: "a" }))]],
  ["start as node 1 of null", [empty(), member({ founders: asFounder, committed: asFounder })]],
  [
    "--peers lists members of different clusters " +
      "(b is a member of cluster x; c is a member of cluster y)",
    [empty(), member(), member({ clusterId: "y" })],
  ],
  [
    "the cluster has no leader, and a majority of its voters must agree to admit this node; " +
      "check that they run and that their volumes are mounted; " +
      "if they are lost for good, run `balsa recover` on a survivor, or restore a backup, " +
      "unless the cluster was already recovered or restored elsewhere " +
      "(b is a member of cluster x)",
    [empty(), member({ hasLeader: false })],
  ],
])("an empty node concludes: %s", (conclusion, replies) => {
  expect(conclude(null, ...replies)).toEqual(conclusion);
});

test.each([
  [
    "generations",
    [
      empty(),
      member({ hasLeader: false }),
      member({ clusterId: nextGeneration("x", "1".repeat(12)) }),
    ],
  ],
  [
    "configurations",
    [
      empty(),
      member({ nodeId: 2, diskId: OTHERS[0].diskId }),
      member({ nodeId: 3, committed: configurationOf(OTHERS[1]), committedIndex: 9 }),
    ],
  ],
])("an empty node detects a split by `balsa recover` from the members' %s", (_, replies) => {
  expect(conclude(null, ...replies)).toContain("`balsa recover` has split");
});

const KEEPS = "this node keeps the data of cluster x until that admits it again";
const replacedBy = (address: string) =>
  `node 4 at ${address} has replaced this node: stop this one, ` +
  "or stop the other and restart this one with an empty data directory; " +
  "empty nodes can form a second cluster unless their --peers or --join lists a running member";

test.each([
  [KEEPS, [removed, empty()]],
  [`${KEEPS} (b is a member of cluster y)`, [removed, member({ clusterId: "y" })]],
  ["ask c to replace undefined", [removed, member({ clusterId: "y" }), having()]],
  ["ask b to replace 4", [removed, having(memberOf("a", 4))]],
  [replacedBy("a:1"), [down, having(memberOf("a", 4))]],
  [replacedBy("z:1"), [removed, having(memberOf("a", 4, { peerAddress: "z:1" }))]],
])("a removed node concludes: %s", (conclusion, replies) => {
  expect(conclude("x", ...replies)).toBe(conclusion);
});

test.each([
  ["x", removed],
  [null, empty()],
])("a node of cluster %p names the recovery if too few voters are left", (cluster, own) => {
  expect(conclude(cluster, own, removed, member({ hasLeader: false }))).toContain(
    "If none does, run `balsa recover --data DIR --yes` on c",
  );
});

test("the founders are lost once a majority of them answer from other disks", () => {
  const areLost = (...replies) => rules.hasLostFounders(surveyOf(replies), FOUNDERS);
  expect(areLost(member(), down, down)).toBe(false);
  expect(areLost(member(), member(), empty())).toBe(false);
  expect(areLost(member(), empty(), empty())).toBe(true);
});

test("only other peers that are empty have a pledge", () => {
  const survey = surveyOf([empty({ pledge: "own" }), empty({ pledge: "theirs" }), down]);
  expect(rules.pledgesIn({ ...APPLICANT, survey })).toEqual(["theirs", null]);
});
