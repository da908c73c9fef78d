/** The JSON that a report's page contains and displays. */
import type { ChartAnswer } from "../../client/index";
import type { ReportData } from "./data";
import type { Story } from "./story/story";

export interface PageContent {
  readonly data: ReportData;
  readonly story: Story;
  /** The statecharts of the program that wrote the report, because it may reach no node. */
  readonly charts: readonly ChartAnswer[];
}
