/** The property of `test/api/service/limits`, with default, raised and lowered limits. */
import { test } from "bun:test";
import { DEFAULT_REQUEST_LIMITS, REQUEST_LIMIT_CEILINGS } from "../../../src/model/request-limits";
import { checkLimits } from "../../api/service/limits/property";
import { seededRandom } from "../../support/seeded-random";

test.each([
  ["default", DEFAULT_REQUEST_LIMITS, 4],
  ["highest", REQUEST_LIMIT_CEILINGS, 1],
  ["raised", { txnOperationsMax: 1000, requestBytesMax: 3 * 1024 * 1024 }, 2],
  ["lowered", { txnOperationsMax: 8, requestBytesMax: 8192 }, 8],
])("a request is refused or stored for good, with %s limits", (_, limits, rounds) =>
  checkLimits(seededRandom(), limits, rounds),
);
