/** The opening of a report: the roles and outages over time, and one line for each incident. */
import { useMemo } from "preact/hooks";
import { duration } from "../../../base/wording";
import { Timeline } from "../../dashboard/panels/timeline";
import { clip } from "../../dashboard/view/transitions";
import { formatTime, NEVER_MS, VAGUE_MS_MIN } from "../story/moments";
import { formatOutageLength } from "../story/outages";
import type { Incident } from "../story/story";
import { formatDateTime, TIME_ZONE, timeTicks } from "./intervals";
import type { ReportModel } from "./report-model";

export function Overview({ model }: { model: ReportModel }) {
  const shown = model.shown.value;
  const lanes = useMemo(
    () =>
      // A successor follows the member that it has replaced.
      model.histories
        .toSorted((a, b) =>
          (a.records.name ?? "").localeCompare(b.records.name ?? "", "en", { numeric: true }),
        )
        .map(({ records, spans }) => ({
          id: records.id,
          spans: spans.flatMap((span) => clip(span, shown)),
        })),
    [shown],
  );
  const { from_ms, to_ms } = model.content.data;
  return (
    <Timeline
      title="What happened"
      note={`${formatDateTime(from_ms)} to ${formatDateTime(to_ms)} ${TIME_ZONE}`}
      transitions={model.transitions}
      lanes={lanes}
      shown={shown}
      outages={model.outages}
      ticks={timeTicks(shown)}
      cursor={{ atMs: model.atMs.value, onMove: (atMs) => model.moveTo(atMs) }}
      timeZone={TIME_ZONE}
      summary={<Summary model={model} />}
    />
  );
}

function Summary({ model }: { model: ReportModel }) {
  const { caveats, incidents, sentences } = model.content.story;
  return (
    <>
      {incidents.length > 0 && (
        <ol class="incidents" aria-label="Incidents">
          {incidents.map((incident) => (
            <li key={`${incident.title}-${incident.from_ms}`}>
              <details>
                <summary>
                  <time class="mono">{describeStart(incident, model.content.data.to_ms)}</time>
                  <b>{incident.title}</b>
                  <span data-outage={String(incident.outages.length > 0)}>
                    {describeLength(incident, incidents)}
                  </span>
                </summary>
                <p>{incident.text}</p>
                <button type="button" onClick={() => goTo(model, incident)}>
                  Go to this incident
                </button>
              </details>
            </li>
          ))}
        </ol>
      )}
      <p class="story">{sentences[0]}</p>
      {caveats.length > 0 && (
        <details class="folded caveats">
          <summary>What the records cannot tell</summary>
          <ul>
            {caveats.map((text) => (
              <li key={text}>{text}</li>
            ))}
          </ul>
        </details>
      )}
    </>
  );
}

/** In a long report, the time control lies below the fold. */
function goTo(model: ReportModel, incident: Incident): void {
  model.focus(incident);
  const control = document.querySelector(".time-control");
  // The control is sticky, so only its parent has a fixed position.
  control?.parentElement?.scrollIntoView();
  control?.querySelector("input")?.focus({ preventScroll: true });
}

/** An uncertain time is shown as a range. One on another day than `endMs` has its date. */
function describeStart({ from_bounds: [earliestMs, latestMs], from_ms }: Incident, endMs: number) {
  const isSameDay = formatDateTime(from_ms).slice(0, 10) === formatDateTime(endMs).slice(0, 10);
  const format = isSameDay ? formatTime : formatDateTime;
  if (latestMs - earliestMs <= VAGUE_MS_MIN) return format(from_ms);
  return earliestMs > 0
    ? `${format(earliestMs)}–${formatTime(latestMs)}`
    : `by ${format(latestMs)}`;
}

function describeLength(incident: Incident, all: readonly Incident[]): string {
  const { from_ms, has_gap, outages, to_ms } = incident;
  if (outages.length === 0 && has_gap) return "gap in the records";
  if (outages.length === 0) {
    // An outage is listed under one incident, although several can have caused it together.
    const isDuringOutage = all
      .flatMap((each) => each.outages)
      .some((one) => one.from_ms < (to_ms ?? NEVER_MS) && from_ms < (one.to_ms ?? NEVER_MS));
    const effect = isDuringOutage ? "overlaps an outage" : "no recorded outage";
    if (to_ms === from_ms) return effect;
    const length = to_ms === null ? "no recorded end" : `lasted ${duration(to_ms - from_ms)}`;
    return `${length}, ${effect}`;
  }
  const effect = outages.some(({ scope }) => scope === "all") ? "unavailable" : "rejected";
  return outages.some((outage) => outage.to_ms === null)
    ? `writes still ${effect}`
    : `writes ${effect} for ${formatOutageLength(outages, false)}`;
}
