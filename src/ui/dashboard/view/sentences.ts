/** Formats the sentences that nodes report. */
import type { WhyAnswer } from "../../../client/index";
import { findLeader, type NodeView } from "./node-view";
import type { Side } from "./partition";

/**
 * Summarizes the cluster's health. A `degraded` cluster still serves reads and writes, and a `down`
 * one does not. Elections are detected from `nodes`, because they often end before the next
 * diagnosis.
 */
export function headline(
  why: WhyAnswer | null,
  isReachable: boolean,
  nodes: readonly NodeView[] = [],
  sides: readonly Side[] = [],
  isOutdated = false,
) {
  if (!isReachable) {
    const remark = why === null ? "" : " The page shows the last known state.";
    return { condition: "down", says: `No node responds.${remark}` };
  }
  if (why === null) return { condition: "unknown", says: "Connecting…" };
  if (sides.length > 0) return describePartition(nodes, sides);
  const election = why.leader.ok ? describeElection(nodes, why.leader.id) : null;
  if (election !== null) return election;
  const says = sentence(why.summary, why.name ?? why.node);
  if (isOutdated) return { condition: "unknown", says: `Out of date: ${says}` };
  if (why.ok) return { condition: "well", says };
  return why.leader.ok && why.writes.ok
    ? { condition: "degraded", says: `Reads and writes work. ${says}` }
    : { condition: "down", says };
}

/** A node's diagnosis covers only its own side, so the page describes a partition itself. */
function describePartition(nodes: readonly NodeView[], sides: readonly Side[]) {
  const nodesOf = (wanted: Side["kind"]) =>
    nodes.filter(({ id }) => sides.some(({ ids, kind }) => kind === wanted && ids.includes(id)));
  const list = (some: readonly NodeView[]) => {
    const names = new Intl.ListFormat("en-GB").format(some.map(({ id, name }) => `${name ?? id}`));
    return `${some.length === 1 ? "node" : "nodes"} ${names}`;
  };
  const majority = nodesOf("majority");
  if (majority.length === 0)
    return { condition: "down", says: "Network partition: no side has a quorum." };
  const split = `Network partition: ${list(nodesOf("minority"))} cannot reach ${list(majority)}.`;
  const leader = findLeader(majority);
  // The leader may be a node that the page cannot reach.
  if (leader === null && majority.some(({ connectivity }) => connectivity === "lost"))
    return { condition: "degraded", says: split };
  return leader === null
    ? { condition: "down", says: `${split} The majority has no leader yet.` }
    : { condition: "degraded", says: `${split} The majority's leader is ${list([leader])}.` };
}

/** Describes an election or the loss of `lastLeader`. Returns null while there is a leader. */
function describeElection(nodes: readonly NodeView[], lastLeader: number | null) {
  const leader = findLeader(nodes);
  const candidate = nodes.find(
    ({ connectivity, role, term }) =>
      connectivity === "live" &&
      role === "candidate" &&
      (leader === null || (term ?? 0) > (leader.term ?? 0)),
  );
  if (candidate !== undefined) {
    const { id, name, state, term } = candidate;
    const activity =
      state === "preCandidate"
        ? "has no leader and is requesting pre-votes"
        : `is requesting votes in term ${term}`;
    return { condition: "down", says: `Election: node ${name ?? id} ${activity}.` };
  }
  const lost = nodes.find(({ id, connectivity }) => id === lastLeader && connectivity === "lost");
  if (leader !== null || lost === undefined) return null;
  // The other nodes may still reach a leader that this page cannot.
  const says = `Node ${lost.name ?? lost.id}, the leader, does not respond. `;
  const next = "If the other nodes cannot reach it either, they will elect a new leader.";
  return { condition: "degraded", says: says + next };
}

const AGE = /(\d) (ms|s|min|h|d)\b/g;
const NO_BREAK_SPACE = "\u00a0";

/**
 * Starts with a capital letter, and names the node in place of "this node". Keeps a number and its
 * unit on one line.
 */
export function sentence(says: string, node: string | number | null): string {
  const named = node === null ? says : says.replaceAll(/\bthis node\b/g, `node ${node}`);
  const whole = named.replaceAll(AGE, `$1${NO_BREAK_SPACE}$2`);
  return whole.charAt(0).toUpperCase() + whole.slice(1);
}

/** Removes elapsed times, so that screen readers announce only real changes. Timeouts stay. */
export const withoutAges = (says: string): string =>
  says.replaceAll(
    /(?<!\bwithin),? (?:last (?:contact|heard) |for |until )?[\d.]+\s(?:ms|s|min|h|d)\b(?: ago)?/g,
    "",
  );
