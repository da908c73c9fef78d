/** What the records as a whole do not show. */
import { duration, formatNodes } from "../../../base/wording";
import { FLAPPING } from "../../../model/conditions";
import type { NodeRecords } from "../data";
import { formatTime } from "./moments";
import type { Records } from "./records";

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
          `${formatNodes(withoutConditions)} supplied no load history: an earlier release ` +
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
  if (first === undefined) {
    return responded
      ? [`node ${id} supplied no timeline`]
      : [
          `node ${id} did not respond, so only its peers' records describe it: add its data ` +
            "directory with --data",
        ];
  }
  const isTruncated = first.transitions[0]?.seq !== 1 && first.fromMs > records.data.from_ms;
  return [
    ...(responded
      ? []
      : [
          `node ${id} did not respond: its journal may lack its last moments, and its load ` +
            "is not known",
        ]),
    ...(isTruncated
      ? [`the records of node ${id} before ${formatTime(first.fromMs)} are no longer retained`]
      : []),
    ...records
      .runs(id)
      .flatMap(({ fromMs, start }, at) =>
        at > 0 && start === null && fromMs > records.data.from_ms
          ? [`the records of node ${id} have a gap that ends at ${formatTime(fromMs)}`]
          : [],
      ),
    ...(records
      .of(id, "link")
      .some(({ to, wall_ms }) => to === FLAPPING && wall_ms >= records.data.from_ms)
      ? [
          `a link of node ${id} changed too often to be recorded, so stops and partitions ` +
            "may be missing or misdated",
        ]
      : []),
    ...omissions
      .filter(({ part }) => part === "transitions")
      .map(({ reason }) => `the timeline of node ${id} is incomplete: ${reason}`),
  ];
}

function aboutClock({ clock, id, transitions }: NodeRecords, records: Records): readonly string[] {
  const jumps = records
    .of(id, "process")
    .filter(({ event, wall_ms }) => event === "clock.jumped" && wall_ms >= records.data.from_ms)
    .slice(-1)
    .map(
      ({ wall_ms }) =>
        `the clock of node ${id} was changed at ${formatTime(wall_ms)}, so its earlier ` +
        "times and the lengths derived from them may be wrong",
    );
  if (clock !== null || transitions.length === 0) return jumps;
  const offsetMs = records.alignedMs.get(id);
  const unknown = `the clock offset of node ${id} could not be measured`;
  if (offsetMs === undefined)
    return [...jumps, `${unknown}, so its times are those of its own clock`];
  const size =
    Math.abs(offsetMs) < OFFSET_MS_MIN
      ? "agreed with its peers'"
      : `was ${duration(Math.abs(offsetMs))} ${offsetMs > 0 ? "ahead of" : "behind"} its ` +
        "peers', which this story corrects";
  return [...jumps, `${unknown}; when it last connected, its clock ${size}`];
}
