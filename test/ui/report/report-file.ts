/** Reads the JSON in the HTML of a report. */
import type { PageContent } from "../../../src/ui/report/page-content";

export function parseReport(html: string): PageContent {
  const json = /<script type="application\/json" id="content">(.*?)<\/script>/s.exec(html)?.[1];
  if (json === undefined) throw new Error("the document is not a report");
  return JSON.parse(json);
}
