/** Starts the page of a report. */

import { render } from "preact";
import { learnNames } from "../../dashboard/live/node-names";
import { ReportModel } from "./report-model";
import { ReportPage } from "./report-page";

function findElement(id: string): HTMLElement {
  const element = document.getElementById(id);
  if (element === null) throw new Error(`the document has no #${id} element`);
  return element;
}

const content = JSON.parse(findElement("content").textContent);
const model = new ReportModel(content, findElement("layout-worker").textContent);
learnNames(model.histories.map(({ records }) => records));
// The plots are canvases, to which the print style sheet cannot give light colours.
addEventListener("beforeprint", () => {
  const { dataset } = document.documentElement;
  const { theme } = dataset;
  dataset.theme = "light";
  addEventListener("afterprint", () => Object.assign(dataset, { theme }), { once: true });
});
render(<ReportPage model={model} />, findElement("page"));
