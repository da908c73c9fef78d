/** The explained steps of the run, newest first. */
import { Panel } from "../../dashboard/panels/panel";
import { US_PER_MS } from "../engine/plan";
import type { Step } from "../engine/steps";
import type { PanelProps } from "./panel-props";

const STEPS_SHOWN = 60;

export const formatTime = (us: number): string => `${Math.floor(us / US_PER_MS)} ms`;

export function StepsPanel({ player, run }: PanelProps) {
  const steps = run.world.steps.kept.filter(({ tone }) => tone !== "routine").slice(-STEPS_SHOWN);
  return (
    <Panel id="steps" title="What happened" note="newest first">
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: Justification: it scrolls. */}
      <section class="scroll steps-scroll" tabIndex={0} aria-label="Steps">
        {steps.length === 0 && <p class="empty">Each step of a node appears here.</p>}
        <ol class="steps">{steps.reverse().map(renderStep)}</ol>
      </section>
      {!player.isPlaying.value && (
        <p class="hint trace">
          Trace hash <code>{run.world.trace.value}</code>
        </p>
      )}
    </Panel>
  );
}

const renderStep = ({ atUs, rule, seq, text, tone }: Step) => (
  <li key={seq} data-tone={tone}>
    <span class="step-time">{formatTime(atUs)}</span>
    <span>
      {text} {rule !== null && <cite title={rule.text}>{rule.source}</cite>}
    </span>
  </li>
);
