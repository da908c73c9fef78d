/** Starts the page. */
import { render } from "preact";
import { PageModel } from "./live/page-model";
import { PageProvider } from "./panels/page-context";
import { Page } from "./panels/page-frame";

const root = document.getElementById("page");
if (root === null) throw new Error("the document has no #page element");

const { layoutWorker = "", members = "", streamWorker = "" } = document.body.dataset;
const workers = { layout: layoutWorker, streams: streamWorker };
const page = new PageModel(members.split(" ").filter(Boolean), workers);
page.start();
root.replaceChildren();
render(
  <PageProvider value={page}>
    <Page />
  </PageProvider>,
  root,
);
