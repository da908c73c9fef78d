/** The control that moves through time. */
import { nodeName } from "../../dashboard/live/node-names";
import { formatClockTime, formatDuration } from "../../dashboard/view/formats";
import { spanAt } from "./history";
import { TIME_ZONE } from "./intervals";
import type { ReportModel } from "./report-model";

const ZOOM_FACTOR = 3;

export function TimeControl({ model }: { model: ReportModel }) {
  const atMs = model.atMs.value;
  const { fromMs, toMs } = model.shown.value;
  const time = `${formatClockTime(atMs, TIME_ZONE)} ${TIME_ZONE}`;
  const previous = model.transitions.findLast(({ wall_ms }) => wall_ms < atMs);
  const next = model.transitions.find(({ wall_ms }) => wall_ms > atMs);
  const step = (label: string, wantedMs: number | undefined) => (
    // Not `disabled`, because it would lose the keyboard focus.
    <button
      type="button"
      aria-label={`${label} transition`}
      aria-disabled={wantedMs === undefined}
      onClick={() => model.moveTo(wantedMs ?? atMs)}
    >
      {label}
    </button>
  );
  return (
    <section class="time-control" aria-label="Time">
      <time class="mono moment" dateTime={new Date(atMs).toISOString()}>
        {time}
      </time>
      <input
        type="range"
        aria-label="Moment"
        aria-valuetext={`${time}. ${describeRoles(model, atMs)}`}
        min={0}
        max={toMs - fromMs}
        step="any"
        value={atMs - fromMs}
        onInput={({ currentTarget }) => model.moveTo(fromMs + currentTarget.valueAsNumber)}
      />
      <div class="time-buttons">
        {step("Previous", previous?.wall_ms)}
        {step("Next", next?.wall_ms)}
        <button type="button" aria-label="Show more time" onClick={() => model.zoom(ZOOM_FACTOR)}>
          −
        </button>
        <span class="time-length">
          {formatDuration(toMs - fromMs)} of{" "}
          {formatDuration(model.window.toMs - model.window.fromMs)}
        </span>
        <button
          type="button"
          aria-label="Show less time"
          onClick={() => model.zoom(1 / ZOOM_FACTOR)}
        >
          +
        </button>
        <button type="button" onClick={() => model.zoom(Number.POSITIVE_INFINITY)}>
          All
        </button>
      </div>
    </section>
  );
}

const describeRoles = ({ histories }: ReportModel, atMs: number): string =>
  histories
    .map((history) => {
      const span = spanAt(history, atMs);
      return `Node ${nodeName(history.records.id)}: ${span?.label ?? span?.role ?? "unknown"}`;
    })
    .join(", ");
