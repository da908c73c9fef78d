/** What the records as a whole do not show. */
import { duration } from "../../../base/wording";
import { FLAPPING } from "../../../model/conditions";
import { isNotable, type NodeRecords } from "../data";
import { findGaps, splitRuns } from "../runs";
import { formatTime, NEVER_MS, overlaps } from "./moments";
import type { Records } from "./records";

export function findCaveats(records: Records): readonly string[] {
  const { failed_sources, nodes, unverified_sources } = records.data;
  const withoutLoad = nodes.filter(({ load, transitions }) => !load && transitions.length > 0);
  const withoutConditions = withoutLoad.filter(({ responded }) => responded).map(({ id }) => id);
  return [
    ...nodes.flatMap((node) => [...aboutJournal(node, records), ...aboutClock(node, records)]),
    ...aboutFormerMembers(records),
    ...unverified_sources.map(
      (path) =>
        `the directory ${path} has no readable identity.balsa, so its records may be those of ` +
        "another cluster",
    ),
    ...(withoutConditions.length > 0
      ? [
          `${records.nodes(withoutConditions)} supplied no load history, and an earlier ` +
            "release also records no pauses, slow disks or rejected writes",
        ]
      : []),
    ...(failed_sources.length > 0 ? ["some endpoints or data directories could not be read"] : []),
  ];
}

const isMember = (id: number, records: Records): boolean => records.leftMs(id) === NEVER_MS;

function aboutJournal(
  { id, omissions, responded, transitions }: NodeRecords,
  records: Records,
): readonly string[] {
  const [first] = records.runs(id);
  const node = records.nodes([id]);
  if (first === undefined) {
    if (responded) return [`${node} supplied no timeline`];
    return isMember(id, records)
      ? [`only its peers' records describe ${node}: add its data directory with --data`]
      : [];
  }
  // A successor continues the sequence numbers of the node that it has replaced.
  const isFirst =
    first.transitions[0]?.seq === 1 || (first.start && records.all(`member/${id}`).length > 0);
  const isTruncated = !isFirst && first.fromMs > records.data.from_ms;
  return [
    ...(isTruncated
      ? [`the records of ${node} before ${formatTime(first.fromMs)} are missing`]
      : []),
    ...findGaps(splitRuns(transitions))
      .filter((gap) => overlaps(gap, { fromMs: records.data.from_ms, toMs: records.data.to_ms }))
      .map(
        ({ fromMs, toMs }) =>
          `the records of ${node} have a gap from ${formatTime(fromMs)} to ${formatTime(toMs)}`,
      ),
    ...(records
      .of(id, "link")
      .some(({ to, wall_ms }) => to === FLAPPING && wall_ms >= records.data.from_ms)
      ? [
          `a link of ${node} changed too often to be recorded, so stops and partitions ` +
            "may be missing or misdated",
        ]
      : []),
    ...omissions
      .filter(({ part }) => part === "transitions")
      .map(({ reason }) => `the timeline of ${node} is incomplete: ${reason}`),
  ];
}

function aboutClock(own: NodeRecords, records: Records): readonly string[] {
  const { clock, corrections, id, transitions } = own;
  const node = records.nodes([id]);
  const jumps = records
    .of(id, "process")
    .filter(({ event, wall_ms }) => event === "clock.jumped" && wall_ms >= records.data.from_ms)
    .slice(-1)
    .map(
      ({ wall_ms }) =>
        `the clock of ${node} was changed at ${formatTime(wall_ms)}, so its earlier ` +
        "times and the lengths derived from them may be wrong",
    );
  const corrected = corrections
    .filter((each) => isNotable(each) && each.until_ms >= records.data.from_ms)
    .map(({ kind, offset_ms, until_ms }) => {
      const size = duration(Math.abs(offset_ms));
      const facts = {
        offset: `was ${size} ${offset_ms > 0 ? "ahead" : "behind"}, which this report corrects`,
        change: `changed by ${size} while it was down, which this report corrects`,
        set_back:
          `was set back while it was down at ${formatTime(until_ms)}, so the length of that ` +
          "stop and all earlier times are unknown",
      };
      return `the clock of ${node} ${facts[kind]}`;
    });
  const isUnknown = clock === null && transitions.length > 0 && corrections.length === 0;
  const unknown = `the clock offset of ${node} is unknown, so its times are those of its own clock`;
  return [...jumps, ...corrected, ...(isUnknown ? [unknown] : [])];
}

/** A former member is not contacted, and its disk may be gone. */
function aboutFormerMembers(records: Records): readonly string[] {
  const { from_ms, to_ms } = records.data;
  const during = records.memberships.filter(
    ({ record }) => record.wall_ms >= from_ms && record.wall_ms <= to_ms,
  );
  const voters = new Set([...records.votersAt(from_ms), ...during.flatMap((each) => each.voters)]);
  return [...voters]
    .filter((id) => records.runs(id).length === 0 && !isMember(id, records))
    .map(
      (id) =>
        `only its peers' records describe ${records.nodes([id])} until it was removed or ` +
        "replaced: add its former data directory with --data, if it still exists",
    );
}
