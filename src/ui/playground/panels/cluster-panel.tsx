/** The ring of nodes, the latest step, and the state of the safety properties. */
import { Panel } from "../../dashboard/panels/panel";
import { RUN_US_MAX } from "../engine/plan";
import type { Run } from "../engine/run";
import { PROPERTIES } from "../engine/world";
import { EXPERIMENTS } from "../lessons/index";
import { chosenNode, type PanelProps } from "./panel-props";
import { Ring } from "./ring";

const RUN_MINUTES_MAX = RUN_US_MAX / 60_000_000;

export function ClusterPanel(props: PanelProps) {
  const { player, run, scene } = props;
  const off = EXPERIMENTS.filter(({ breaks }) => breaks && run.plan.switchedOff.includes(breaks));
  const quorum = `${scene.majority} of ${scene.voters}`;
  const note = `majority: ${quorum} · ring: election timer · dot: heartbeat`;
  return (
    <Panel id="cluster" title="Cluster" note={note}>
      {off.map(({ id, title }) => (
        <p key={id} class="rule-off">
          Rule switched off: {title}
        </p>
      ))}
      <Ring player={player} chosen={run.cue === null ? (chosenNode(props)?.id ?? null) : null} />
      <LatestStep run={run} isPlaying={player.isPlaying.value} />
      <Programs run={run} />
      <ul class="properties" aria-label="Safety properties, checked after every event">
        {PROPERTIES.map(({ rule, title }) => {
          const holds = !run.world.violations.has(title);
          return (
            <li key={title} data-holds={holds} title={rule.text}>
              <span role="img" aria-label={holds ? "Holds:" : "Violated:"}>
                {holds ? "✓" : "✗"}
              </span>{" "}
              {title}
            </li>
          );
        })}
      </ul>
    </Panel>
  );
}

/** Heartbeats are shown only to a reader who steps. Playback would flood a screen reader. */
function LatestStep({ isPlaying, run }: { run: Run; isPlaying: boolean }) {
  const { steps, violation } = run.world;
  if (violation !== null) {
    return (
      <div class="latest violation" role="alert">
        <p class="latest-text">Safety is violated: {violation.detail}.</p>
        <p class="latest-rule">
          Raft promises: {violation.rule.text} <cite>{violation.rule.source}</cite>
        </p>
      </div>
    );
  }
  const step = steps.kept.findLast(({ tone }) => !isPlaying || tone !== "routine");
  const text = run.isOver
    ? `A run ends after ${RUN_MINUTES_MAX} simulated minutes. Rewind it or start a new one.`
    : (step?.text ?? "Nothing has happened yet.");
  return (
    <div class="latest" data-tone={step?.tone} aria-live={isPlaying ? "off" : "polite"}>
      <p class="latest-text">{text}</p>
      {step?.rule && (
        <p class="latest-rule">
          {step.rule.text} <cite>{step.rule.source}</cite>
        </p>
      )}
    </div>
  );
}

function Programs({ run }: { run: Run }) {
  const { programs } = run.world.clients;
  if (programs.length === 0) return null;
  return (
    <ul class="programs" aria-label="Programs">
      {programs.map(({ grant, host, name, status }) => (
        <li key={name} data-holds={status === "holds the lock"} data-paused={host.process.isPaused}>
          <strong>Program {name}</strong>{" "}
          {host.process.isPaused && "is paused and believes that it "}
          {status}
          {grant !== null && ` (token ${grant.token})`}
        </li>
      ))}
    </ul>
  );
}
