import { test } from "bun:test";
import { runTour } from "../../program/dev/tour";
import { hasPrograms } from "../../support/requirements";

test.skipIf(!hasPrograms({ curl: "curl", foreman: "ruby-foreman", npm: "npm", ps: "procps" }))(
  "the tour works under foreman",
  () => runTour(() => "foreman start"),
);
