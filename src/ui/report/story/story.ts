/**
 * Derives the story of an incident report from its records. It is a pure function of the data,
 * and reads the causes of transitions, never their sentences.
 *
 * The journals show when processes were absent (`absences.ts`) or had no contact (`breaks.ts`), and
 * when each leader could commit (`leaders.ts`). The gaps between leaders and the recorded blocks
 * are the outages (`outages.ts`), as far as the records prove them (`evidence.ts`), and each is
 * attributed to a fault (`incidents.ts`). A recorded fact always wins over an inference, and a gap
 * is shown as a gap.
 */

import { duration, formatCount } from "../../../base/wording";
import { causeOf } from "../causes";
import type { ReportData } from "../data";
import { findCaveats } from "./caveats";
import type { FaultKind } from "./faults";
import { type FaultWithEffects, findIncidents } from "./incidents";
import type { Tenure } from "./leaders";
import { COUNT_CAVEAT, countWrites, describeWrites } from "./load";
import { describeRival } from "./members";
import { cover, formatDate, formatTime, NEVER_MS, overlaps, type Period } from "./moments";
import {
  type Bounds,
  describeEffects,
  EFFECTS,
  formatOutageLength,
  measure,
  type Outage,
  toBounds,
} from "./outages";
import { Records } from "./records";

export interface Story {
  /** A summary, followed by the `text` of the most serious incidents. Times are in UTC. */
  readonly sentences: readonly string[];
  /** Every incident in the window, oldest first. */
  readonly incidents: readonly Incident[];
  /** What the records do not show. */
  readonly caveats: readonly string[];
}

export interface Incident {
  readonly kind: FaultKind;
  /** The nodes concerned. The first is the one that failed. */
  readonly nodes: readonly number[];
  readonly from_ms: number;
  readonly from_bounds: Bounds;
  /** Null if it had not ended by the end of the records. After a gap, it is the latest end. */
  readonly to_ms: number | null;
  readonly title: string;
  readonly text: string;
  readonly outages: readonly Outage[];
  /** Whether a gap in the records may hide its end or an outage. */
  readonly has_gap: boolean;
}

const INCIDENTS_SHOWN_MAX = 6;
const TITLES_IN_SUMMARY_MAX = 3;

const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
const write = (clauses: readonly string[]): string =>
  clauses.map((clause) => `${capitalize(clause)}.`).join(" ");

export function writeStory(data: ReportData): Story {
  const records = new Records(data);
  const window = { fromMs: data.from_ms, toMs: data.to_ms };
  const { incidents: all, tenures } = findIncidents(records);
  const found = all
    .filter((each) => overlaps(periodOf(each), window))
    .sort((a, b) => a.fault.fromMs - b.fault.fromMs);
  const incidents = found.map((each): Incident => {
    const { fromMs, kind, nodes, start, title } = each.fault;
    const toMs = Math.max(periodOf(each).toMs, each.fault.endedByMs ?? 0);
    return {
      kind,
      nodes,
      from_ms: Math.round(fromMs),
      from_bounds: toBounds(start, records),
      to_ms: toMs === NEVER_MS ? null : Math.round(toMs),
      title: capitalize(title),
      text: write(describeIncident(each, records)),
      outages: outagesOf(each, records),
      has_gap: each.fault.hasGap === true || each.interruptions.some(({ gaps }) => gaps.length > 0),
    };
  });
  const shown = mostSerious(incidents, window);
  const omitted = incidents.length - shown.length;
  const shorter = formatCount(omitted, "shorter incident", "shorter incidents");
  const writes = countWrites(data);
  const summary = [
    ...(found.length === 0
      ? describeQuiet(records, tenures, window)
      : summarize(records, found, tenures, (writes?.failed ?? 0) > 0)),
    ...(writes ? [describeWrites(writes, formatPeriod(writes, data))] : []),
    ...describeRival(records),
  ];
  const caveats = [
    ...found.filter((_, at) => shown.some((each) => each === incidents[at])).flatMap(caveatsOf),
    ...(writes ? [COUNT_CAVEAT] : []),
    ...findCaveats(records),
  ];
  return {
    sentences: [
      write([...summary, ...describeSilence(records), ...describeDamage(records)]),
      ...shown.map(({ text }) => text),
      ...(omitted > 0 ? [`The records show ${shorter} besides.`] : []),
    ],
    incidents,
    caveats: [...new Set(caveats)].map((caveat) => write([caveat])),
  };
}

const periodOf = ({ fault, interruptions }: FaultWithEffects): Period =>
  cover([fault, ...interruptions]);

const outagesOf = ({ interruptions }: FaultWithEffects, records: Records): readonly Outage[] =>
  interruptions.flatMap(({ outages, scope }) => outages.map((one) => measure(one, scope, records)));

const outageMs = ({ outages }: Incident): number =>
  outages.reduce((total, { estimate_ms }) => total + estimate_ms, 0);

/** Keeps the longest incidents, the longest outage, and whatever can have lost writes. */
function mostSerious(incidents: readonly Incident[], window: Period): readonly Incident[] {
  const lengthMs = ({ from_ms, to_ms }: Incident): number =>
    Math.min(to_ms ?? NEVER_MS, window.toMs) - Math.max(from_ms, window.fromMs);
  const rank = (size: (incident: Incident) => number): readonly Incident[] =>
    incidents.toSorted((a, b) => size(b) - size(a) || b.from_ms - a.from_ms);
  const kept = [...rank(lengthMs).slice(0, INCIDENTS_SHOWN_MAX), rank(outageMs)[0]];
  return incidents.filter(
    (incident) =>
      kept.includes(incident) || incident.kind === "recovered" || incident.kind === "restored",
  );
}

function summarize(
  records: Records,
  found: readonly FaultWithEffects[],
  tenures: readonly Tenure[],
  hasFailedWrites: boolean,
): readonly string[] {
  const hasGap = found.flatMap((each) => each.interruptions).some(({ gaps }) => gaps.length > 0);
  const outages = found.flatMap((each) => outagesOf(each, records));
  const titles = found.map(({ fault }) => fault.title);
  const isBrief = titles.length <= TITLES_IN_SUMMARY_MAX;
  const causes = isBrief ? titles.join("; ") : `the records show ${titles.length} incidents`;
  const effects = (["all", "additions"] as const).flatMap((scope) => {
    const own = outages.filter((outage) => outage.scope === scope);
    if (own.length === 0) return [];
    const times = own.length === 1 ? "for" : `${own.length} times, for a total of`;
    const ongoing = own.some(({ to_ms }) => to_ms === null)
      ? ", and had not recovered by the end of the records"
      : "";
    const minMs = own.reduce((total, { min_ms }) => total + min_ms, 0);
    const length = hasGap && minMs > 0 ? `at least ${duration(minMs)}` : formatOutageLength(own);
    return [`${EFFECTS[scope]} ${times} ${length}${ongoing}`];
  });
  const isUnstable = found.some(({ fault }) => fault.kind === "unstable");
  const doubt = "the records are incomplete, so an outage of writes may be missing";
  const isComplete = !hasGap && !isUnstable;
  const unled = describeBeginning(records, found, tenures);
  const isUnaffected = isComplete && !hasFailedWrites && effects.length + unled.length === 0;
  return [
    causes,
    ...effects,
    ...(unled.length > 0 ? unled : describeLateRecords(records)),
    ...(isUnaffected ? ["the records show no outage of writes"] : []),
    ...(isBrief ? found.flatMap(({ fault }) => fault.localEffect ?? []) : []),
    ...(isComplete ? [] : [doubt]),
  ];
}

/** Outages lie between leaders, so none is found for an incident before the first one. */
function describeBeginning(
  { beginMs, data }: Records,
  found: readonly FaultWithEffects[],
  [first]: readonly Tenure[],
): readonly string[] {
  if (first === undefined) return ["the records show no leader"];
  if (found.every(({ fault }) => fault.fromMs >= first.start.earliestMs)) return [];
  const [begin, led] = [beginMs, first.fromMs].map((atMs) => formatInWindow(atMs, data));
  return [`the records begin at ${begin}, and show no leader before ${led}`];
}

/** If every node with records joined during the window, the cluster is older than its records. */
function describeLateRecords(records: Records): readonly string[] {
  const { beginMs, data, ids } = records;
  const haveJoined = ids.every((id) => records.runs(id).length === 0 || records.joinedIndex(id));
  if (!haveJoined || beginMs <= data.from_ms) return [];
  return [`the records begin at ${formatInWindow(beginMs, data)}, so nothing earlier is known`];
}

function describeQuiet(
  records: Records,
  tenures: readonly Tenure[],
  window: Period,
): readonly string[] {
  if (records.ids.every((id) => records.runs(id).length === 0)) {
    return ["no node supplied records, so this report cannot show what happened"];
  }
  const format = (atMs: number): string => formatInWindow(atMs, records.data);
  const between = (period: Period): string => formatPeriod(period, records.data);
  const { beginMs } = records;
  const begin = window.fromMs < beginMs ? [`they begin at ${format(beginMs)}`] : [];
  const fromMs = Math.max(window.fromMs, beginMs);
  const toMs = Math.min(window.toMs, records.endMs);
  if (fromMs > toMs) return [`the records do not cover the time ${between(window)}`, ...begin];
  const quiet = [`the records show no incident ${between({ fromMs, toMs })}`];
  if (window.fromMs < beginMs) quiet.push("there are no earlier records");
  const tenure = tenures.findLast((each) => overlaps(each, window));
  if (tenure === undefined) return [...quiet, "the records show no leader in that time"];
  const since = tenure.fromMs < window.fromMs ? "throughout" : `from ${format(tenure.fromMs)}`;
  return [...quiet, `${records.nodes([tenure.leader])} was the leader ${since}`];
}

function describeSilence({ data, endMs }: Records): readonly string[] {
  if (endMs === 0 || data.nodes.some(({ responded }) => responded)) return [];
  const end = formatInWindow(endMs, data);
  return [`this report has only journals, which end at ${end}, so nothing later is known`];
}

function describeDamage({ data, nodes }: Records): readonly string[] {
  const ids = data.nodes
    .filter(({ omissions }) => omissions.some(({ part }) => part === "transitions"))
    .map(({ id }) => id);
  return ids.length > 0
    ? [`the records of ${nodes(ids)} are incomplete, so incidents may be missing`]
    : [];
}

/** Adds the date, unless the time and the window are on the day on which the report was written. */
function formatInWindow(atMs: number, { created_ms, from_ms }: ReportData): string {
  const isSameDay = [atMs, from_ms].every((each) => formatDate(each) === formatDate(created_ms));
  return isSameDay ? formatTime(atMs) : `${formatDate(atMs)} ${formatTime(atMs)}`;
}

const formatPeriod = ({ fromMs, toMs }: Period, data: ReportData): string =>
  `between ${formatInWindow(fromMs, data)} and ${formatInWindow(toMs, data)} UTC`;

function describeIncident(incident: FaultWithEffects, records: Records): readonly string[] {
  const { concurrent, fault, interruptions } = incident;
  const effects = interruptions.flatMap((interruption) => {
    const { blocked, elected, quorumLosses, toMs } = interruption;
    const unelected =
      blocked === null && toMs === NEVER_MS ? ["the records show no later leader"] : [];
    return [
      ...describeEffects(interruption, records),
      ...[...new Set(quorumLosses)].map((why) => `for a time, ${why}, so there was no quorum`),
      ...(elected ? [describeElection(elected, records)] : []),
      ...unelected,
    ];
  });
  const titles = [...new Set(concurrent.map(({ title }) => title))].join("; ");
  const date = formatDate(fault.fromMs);
  const began = date === formatDate(records.data.to_ms) ? [] : [`this began on ${date}`];
  return [
    ...fault.sentences,
    ...began,
    ...effects,
    ...(titles ? [`the outage overlaps these incidents: ${titles}`] : []),
    ...(fault.localEffect ? [fault.localEffect] : []),
    ...(fault.endings ?? []),
  ];
}

function describeElection({ campaign, leader, term, won }: Tenure, records: Records): string {
  const voters = causeOf(won, "won")?.nodes;
  const by = voters ? ` by ${records.nodes(voters)}` : "";
  const election = `${records.nodes([leader])} was elected in term ${term}${by}`;
  // The timeout that began the last campaign does not explain the time without a leader.
  const wasChosen = causeOf(campaign, "chosen") !== null;
  return wasChosen ? `${election}, because leadership was transferred to it` : election;
}

function caveatsOf(incident: FaultWithEffects): readonly string[] {
  const { fault } = incident;
  const interruptions = incident.interruptions.filter(({ outages }) => outages.length > 0);
  const hasElection = interruptions.some(({ elected }) => elected) && fault.kind !== "transfer";
  const ofClients =
    "an outage is the time in which the cluster could not commit: a client of the " +
    "failed node may have waited longer";
  const ofBounds =
    "nodes notice the start and the end of an outage with a delay, so its length is an " +
    "estimate: the range gives the shortest and the longest time that the records allow";
  return [
    fault.caveat,
    interruptions.length > 0 ? ofBounds : null,
    hasElection ? ofClients : null,
  ].filter((each) => typeof each === "string");
}
