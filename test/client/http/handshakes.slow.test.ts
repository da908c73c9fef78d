/** The slow cases of `handshakes.test.ts`. */

import { afterEach, beforeEach, jest, test } from "bun:test";
import { checkRecoveries, runSeeds } from "./handshakes-setup";

beforeEach(() => jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

test("under random events, each request ends once, and spares are bounded", () => runSeeds());

test("one endpoint serves within a stall's duration, an attempt and a pause of its end", () =>
  checkRecoveries());
