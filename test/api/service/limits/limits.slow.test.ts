/** `test/simulation/sweep/limits.slow.test.ts` runs more rounds, and the highest limits. */
import { test } from "bun:test";
import { DEFAULT_REQUEST_LIMITS } from "../../../../src/model/request-limits";
import { seededRandom } from "../../../support/seeded-random";
import { checkLimits } from "./property";

test("a request is refused or stored for good, with the default limits", () =>
  checkLimits(seededRandom(), DEFAULT_REQUEST_LIMITS, 1));
