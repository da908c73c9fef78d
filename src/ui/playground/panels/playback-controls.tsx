/** The controls for time: play, pause, step, rewind and speed. */
import { Choice } from "../../dashboard/panels/choice";
import { US_PER_MS } from "../engine/plan";
import { type Player, SPEEDS } from "../live/player";
import { formatTime } from "./steps-panel";

export function Transport({ player }: { player: Player }) {
  const run = player.slowFrame.value?.run;
  if (run === undefined) return null;
  const isHeld = run.prompt !== null || run.isOver;
  const isPlaying = player.isPlaying.value && !isHeld;
  return (
    <section class="transport" aria-label="Playback">
      <button type="button" onClick={() => player.stepBack()}>
        Back
      </button>
      <button
        type="button"
        class="transport-play"
        aria-disabled={isHeld}
        onClick={() => isHeld || player.setPlaying(!isPlaying)}
      >
        {isPlaying ? "Pause" : "Play"}
      </button>
      <button type="button" aria-disabled={isHeld} onClick={() => isHeld || player.step()}>
        Step
      </button>
      <Timeline player={player} />
      <Choice
        label="Speed"
        options={SPEEDS}
        chosen={player.speed.value}
        onChoose={(speed) => {
          player.speed.value = speed;
        }}
      />
    </section>
  );
}

function Timeline({ player }: { player: Player }) {
  const run = player.slowFrame.value?.run;
  const seekingUs = player.seekingUs.value;
  const atUs = seekingUs ?? run?.nowUs ?? 0;
  const toMs = (us: number) => Math.floor(us / US_PER_MS);
  return (
    <div class="timeline">
      <input
        type="range"
        aria-label="Time"
        aria-valuetext={formatTime(atUs)}
        min={toMs(run?.startUs ?? 0)}
        max={toMs(Math.max(atUs, player.furthestUs.peek()))}
        value={toMs(atUs)}
        onInput={({ currentTarget }) => player.seek(currentTarget.valueAsNumber * US_PER_MS)}
      />
      <span class="timeline-now">{seekingUs === null ? formatTime(atUs) : "Replaying…"}</span>
    </div>
  );
}
