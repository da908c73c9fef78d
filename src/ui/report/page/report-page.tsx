/** The layout of a report's page, which begins with the story. */
import { Logo, ThemeSelector } from "../../dashboard/panels/masthead-parts";
import { Panel } from "../../dashboard/panels/panel";
import { formatClockTime } from "../../dashboard/view/formats";
import { formatDateTime, TIME_ZONE } from "./intervals";
import { PastCluster, PastLoad, PastStatecharts, PastTimeline } from "./moment-panels";
import { DiagnosisPanel, NodesPanel, SettingsPanel } from "./node-panels";
import type { ReportModel } from "./report-model";
import { SlowRequestsPanel } from "./slow-requests-panel";
import { TimeControl } from "./time-control";

export function ReportPage({ model }: { model: ReportModel }) {
  const { data } = model.content;
  return (
    <>
      <header class="masthead">
        <div class="masthead-in">
          <h1>
            <Logo />
            Balsa incident report
          </h1>
          <ThemeSelector />
        </div>
      </header>
      <main>
        <StoryPanel model={model} />
        {model.histories.length > 0 && (
          <div class="row">
            <TimeControl model={model} />
            <PastTimeline model={model} />
            <div class="row cluster-row">
              <PastCluster model={model} />
              <PastLoad model={model} />
            </div>
            <PastStatecharts model={model} />
          </div>
        )}
        <NodesPanel data={data} />
        <SlowRequestsPanel model={model} />
        <DiagnosisPanel data={data} />
        <SettingsPanel data={data} />
        <p class="aside">
          Balsa {data.version} wrote this report of cluster {data.cluster_id ?? "(unknown)"}. It
          contains no stored values, tokens or passwords
          {data.has_keys ? ", but may name keys" : ", and no keys"}.
        </p>
      </main>
    </>
  );
}

function StoryPanel({ model }: { model: ReportModel }) {
  const { data, story } = model.content;
  const window = `${formatDateTime(data.from_ms)} to ${formatDateTime(data.to_ms)} ${TIME_ZONE}`;
  return (
    <Panel id="story" title="What happened" note={window}>
      <div class="story">
        {story.sentences.map((text, at) => (
          <p key={`${at}-${text}`}>{text}</p>
        ))}
      </div>
      {story.incidents.length > 0 && (
        <ul class="incidents">
          {story.incidents.map((incident) => (
            <li key={`${incident.title}-${incident.from_ms}`}>
              <button type="button" onClick={() => model.focus(incident)}>
                Go to incident at {formatClockTime(incident.from_ms, TIME_ZONE).slice(0, 8)}:{" "}
                {incident.title}
              </button>
              {/* The story describes only the most serious incidents. */}
              {!story.sentences.includes(incident.text) && <p>{incident.text}</p>}
            </li>
          ))}
        </ul>
      )}
      {story.caveats.length > 0 && (
        <div class="caveats">
          <h3>What the records cannot tell</h3>
          <ul>
            {story.caveats.map((text) => (
              <li key={text}>{text}</li>
            ))}
          </ul>
        </div>
      )}
    </Panel>
  );
}
