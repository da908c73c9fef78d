/** What the records as a whole do not show. */
import { duration } from "../../../base/wording";
import { FLAPPING } from "../../../model/conditions";
import type { NodeRecords } from "../data";
import { formatTime } from "./moments";
import type { Membership, Records } from "./records";

/** A smaller difference between two clocks does not change the story. */
const OFFSET_MS_MIN = 100;

export function findCaveats(records: Records): readonly string[] {
  const { failed_sources, nodes } = records.data;
  const withoutLoad = nodes.filter(({ load, transitions }) => !load && transitions.length > 0);
  const withoutConditions = withoutLoad.filter(({ responded }) => responded).map(({ id }) => id);
  return [
    ...nodes.flatMap((node) => [...aboutJournal(node, records), ...aboutClock(node, records)]),
    ...(withoutConditions.length > 0
      ? [
          `${records.nodes(withoutConditions)} supplied no load history: an earlier release ` +
            "records neither that nor pauses, slow disks and rejected writes",
        ]
      : []),
    ...(failed_sources.length > 0 ? ["some endpoints or data directories could not be read"] : []),
  ];
}

function aboutJournal(
  { id, omissions, responded }: NodeRecords,
  records: Records,
): readonly string[] {
  const [first] = records.runs(id);
  const node = records.nodes([id]);
  const { learners, voters } = records.memberships.reduce(
    (newest, each) => (each.index >= newest.index ? each : newest),
    { index: 0, voters: [id], learners: [] } as Pick<Membership, "index" | "learners" | "voters">,
  );
  // Nothing can respond under the ID of a former member.
  const isSilent = !responded && [...voters, ...learners].includes(id);
  if (first === undefined) {
    if (!responded && !isSilent) return [];
    return responded
      ? [`${node} supplied no timeline`]
      : [
          `${node} did not respond, so only its peers' records describe it: add its data ` +
            "directory with --data",
        ];
  }
  // A successor continues the sequence numbers of the node that it has replaced.
  const isFirst =
    first.transitions[0]?.seq === 1 || (first.start && records.all(`member/${id}`).length > 0);
  const isTruncated = !isFirst && first.fromMs > records.data.from_ms;
  return [
    ...(isSilent ? [`${node} did not respond, so its load is not known`] : []),
    ...(isTruncated
      ? [`the records of ${node} before ${formatTime(first.fromMs)} are no longer retained`]
      : []),
    ...records
      .runs(id)
      .flatMap(({ fromMs, start }, at) =>
        at > 0 && start === null && fromMs > records.data.from_ms
          ? [`the records of ${node} have a gap that ends at ${formatTime(fromMs)}`]
          : [],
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

function aboutClock({ clock, id, transitions }: NodeRecords, records: Records): readonly string[] {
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
  if (clock !== null || transitions.length === 0) return jumps;
  const offsetMs = records.alignedMs.get(id);
  const unknown = `the clock offset of ${node} could not be measured`;
  if (offsetMs === undefined)
    return [...jumps, `${unknown}, so its times are those of its own clock`];
  const size =
    Math.abs(offsetMs) < OFFSET_MS_MIN
      ? "agreed with its peers'"
      : `was ${duration(Math.abs(offsetMs))} ${offsetMs > 0 ? "ahead of" : "behind"} its ` +
        "peers', which this story corrects";
  return [...jumps, `${unknown}; when it last connected, its clock ${size}`];
}
