/** The live timeline of the last minutes. */
import { useSignal } from "@preact/signals";
import { wallMs } from "../live/clock";
import { useFreshness } from "../live/freshness";
import { axisTicks, roleSpans, silentSpans } from "../view/transitions";
import { Choice } from "./choice";
import { usePage } from "./page-context";
import { Timeline } from "./timeline";

const RANGES = [
  { value: 30_000, title: "30 s" },
  { value: 120_000, title: "2 min" },
  { value: 600_000, title: "10 min" },
] as const;

export function TimelinePanel() {
  const { cluster } = usePage();
  const rangeMs = useSignal<number>(120_000);
  const behindSince = cluster.feeds.value.flatMap((feed) => feed.behindSinceMs.value ?? []);
  useFreshness("the timeline", behindSince.length > 0 ? Math.min(...behindSince) : null);
  const shown = { fromMs: wallMs.value - rangeMs.value, toMs: wallMs.value };
  const lanes = cluster.nodes.value.map(({ connectivity, id }) => {
    const feed = cluster.feedOf(id);
    const own = feed?.transitions.value ?? [];
    const others = cluster.transitions.value.filter(({ node }) => node !== id);
    if (own.length === 0 && connectivity === "lost") {
      return { id, spans: silentSpans(id, others, performance.timeOrigin, shown) };
    }
    const state = feed?.live.value?.state ?? null;
    return { id, spans: roleSpans(own, feed?.outages.value ?? [], shown, { others, state }) };
  });
  const ticks = axisTicks(shown).map((age) => ({ atMs: shown.toMs - age, label: seconds(age) }));
  const transitions = cluster.transitions.value;
  // Every node records transitions as it starts, so an empty list has not arrived yet.
  const isLoading = transitions.length === 0;
  return (
    <Timeline
      transitions={transitions}
      isLoading={isLoading}
      lanes={lanes}
      shown={shown}
      ticks={ticks}
    >
      <Choice
        label="Time range"
        options={RANGES}
        chosen={rangeMs.value}
        onChoose={(range) => (rangeMs.value = range)}
      />
    </Timeline>
  );
}

const seconds = (age: number): string =>
  age === 0 ? "now" : age < 60_000 ? `${age / 1_000} s` : `${age / 60_000} min`;
