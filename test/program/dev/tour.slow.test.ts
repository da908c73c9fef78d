import { test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { runTour } from "./tour";

test.skipIf(!hasPrograms({ curl: "curl", npm: "npm", ps: "procps" }))(
  "the tour works under npm start",
  () =>
    runTour((folder) => {
      folder.resetProcfile();
      return `npm start -- --port ${folder.port}`;
    }),
);
