/** The list of lessons, and the switches of the safety rules. */
import { Checkbox } from "../../dashboard/panels/checkbox";
import { Panel } from "../../dashboard/panels/panel";
import { DEFAULT_PLAN, type Plan } from "../engine/plan";
import type { Lesson } from "../engine/script";
import { EXPERIMENTS, LESSONS, planOf } from "../lessons/index";
import type { Player } from "../live/player";
import type { PanelProps } from "./panel-props";

/** Starts a plan and moves to the guide, which may be far above on a phone. */
function openAtGuide(player: Player, plan: Plan): void {
  player.open(plan);
  document.querySelector<HTMLElement>(".panel-guide .main")?.focus({ preventScroll: true });
  scrollTo(0, 0);
}

export function LessonsPanel({ player, run }: PanelProps) {
  const item = (mark: string, title: string, plan: Plan) => (
    <li key={title}>
      <button
        type="button"
        aria-current={run.plan.lesson === plan.lesson}
        onClick={() => openAtGuide(player, plan)}
      >
        <span class="lesson-mark" aria-hidden="true">
          {mark}
        </span>
        {title}
      </button>
    </li>
  );
  return (
    <Panel id="lessons" title="Lessons">
      <ul class="lessons">
        {LESSONS.map((lesson, at) => item(`${at + 1}`, lesson.title, planOf(lesson)))}
        {item("∞", "Free play", DEFAULT_PLAN)}
      </ul>
    </Panel>
  );
}

export function RulesPanel(props: PanelProps) {
  return (
    <Panel id="rules" title="Break the rules">
      <p class="hint">
        Clear a box to start a new cluster without that rule, or let an experiment show what fails.
      </p>
      <ul class="rules">
        {EXPERIMENTS.map((experiment) => (
          <Rule key={experiment.id} {...props} experiment={experiment} />
        ))}
      </ul>
    </Panel>
  );
}

function Rule({ experiment, player, run }: PanelProps & { experiment: Lesson }) {
  const { breaks, id, title } = experiment;
  const { plan } = run;
  if (breaks === undefined) return null;
  const toggle = (isOn: boolean) => {
    const others = plan.switchedOff.filter((rule) => rule !== breaks);
    const base = plan.lesson === null || plan.lesson === id ? plan : DEFAULT_PLAN;
    player.open({ ...base, switchedOff: isOn ? others : [...others, breaks] });
  };
  return (
    <li>
      <Checkbox label={title} isChecked={!plan.switchedOff.includes(breaks)} onChange={toggle} />
      <button
        type="button"
        class="quiet"
        aria-label={`Break it: ${title}`}
        onClick={() => openAtGuide(player, planOf(experiment))}
      >
        Break it
      </button>
    </li>
  );
}
