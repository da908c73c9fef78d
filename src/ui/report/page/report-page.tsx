/** The layout of a report's page, which begins with the overview. */
import { Logo, ThemeSelector } from "../../dashboard/panels/masthead-parts";
import { PastCluster, PastLoad, PastStatecharts } from "./moment-panels";
import { DiagnosisPanel, NodesPanel, SettingsPanel } from "./node-panels";
import { Overview } from "./overview";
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
        <Overview model={model} />
        {model.histories.length > 0 && (
          <div class="row">
            <TimeControl model={model} />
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
