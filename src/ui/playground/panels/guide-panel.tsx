/** The text of the current lesson, and the button that it waits for. */
import { Panel } from "../../dashboard/panels/panel";
import { DEFAULT_PLAN } from "../engine/plan";
import type { Run } from "../engine/run";
import { LESSONS, planOf } from "../lessons/index";
import type { PanelProps } from "./panel-props";

const WELCOME =
  "**Raft** lets several servers agree on one list of commands, even while some of them fail. " +
  "These are real nodes, slowed down so that you can see their messages. Follow the lessons, or " +
  "kill a node and see what happens.";

export function GuidePanel(props: PanelProps) {
  const { player, run } = props;
  const { conclusion, cue, lesson, prompt } = run;
  const isWaiting = cue !== null && prompt === null;
  const { label, press } = mainButton(props);
  const phase = lesson === null ? "free" : cue === null ? "done" : isWaiting ? "waiting" : "prompt";
  return (
    <Panel id="guide" title={lesson?.title ?? "Learn Raft by breaking it"} note={progressOf(run)}>
      <p class="guide-text" aria-live="polite" data-phase={phase}>
        <Emphasized text={cue?.text ?? conclusion ?? WELCOME} />
      </p>
      <div class="panel-foot">
        {/* One element in all phases, so that it keeps the keyboard's focus. */}
        <button type="button" class="main" aria-disabled={press === null} onClick={() => press?.()}>
          {label}
        </button>
        {isWaiting && (
          <button type="button" class="quiet" onClick={() => player.skip()}>
            Skip ahead
          </button>
        )}
        {phase === "done" && (
          <button type="button" class="quiet" onClick={() => player.open(run.plan)}>
            Repeat
          </button>
        )}
      </div>
    </Panel>
  );
}

function progressOf({ answered, cue, lesson, plan, prompt }: Run): string | undefined {
  if (lesson === null) return undefined;
  const name =
    lesson.breaks === undefined
      ? `Lesson ${LESSONS.indexOf(lesson) + 1}`
      : `Experiment with the rule ${plan.switchedOff.length > 0 ? "off" : "on"}`;
  const step = answered + (prompt === null ? 0 : 1);
  return `${name} · ${cue === null ? "finished" : `step ${step} of ${lesson.prompts}`}`;
}

function mainButton({ player, run }: PanelProps): { label: string; press: (() => void) | null } {
  const { cue, lesson, plan, prompt } = run;
  if (prompt !== null) return { label: prompt.button, press: () => answerPrompt(player) };
  if (cue !== null) {
    return player.isPlaying.value
      ? { label: "Watch the cluster…", press: null }
      : { label: "Continue", press: () => player.setPlaying(true) };
  }
  if (lesson?.breaks !== undefined) {
    const wasOff = plan.switchedOff.length > 0;
    const other = { ...plan, switchedOff: wasOff ? [] : [lesson.breaks] };
    return {
      label: `Repeat with the rule ${wasOff ? "on" : "off"}`,
      press: () => player.open(other),
    };
  }
  const next = LESSONS[lesson === null ? 0 : LESSONS.indexOf(lesson) + 1];
  if (next === undefined) return { label: "Play freely", press: () => player.open(DEFAULT_PLAN) };
  const label = lesson === null ? "Start the first lesson" : "Next lesson";
  return { label, press: () => player.open(planOf(next)) };
}

function answerPrompt(player: PanelProps["player"]): void {
  player.act({ kind: "next" });
  // On a phone, the cluster and the logs need the space of the page header.
  if (matchMedia("(max-width: 760px)").matches) {
    document.querySelector(".panel-guide")?.scrollIntoView();
  }
}

/** Shows the parts between pairs of asterisks in bold. */
const Emphasized = ({ text }: { text: string }) => (
  <>
    {text.split("**").map((part, at) => (at % 2 === 0 ? part : <strong key={part}>{part}</strong>))}
  </>
);
