/** Replays every regression scenario. */
import { describe, expect, test } from "bun:test";
import { basename } from "node:path";
import { actionKinds } from "../checker/actions";
import { attempt } from "../checker/attempt";
import { invariants } from "../checker/invariants";
import { FULL_DISK_LIVENESS } from "../checker/liveness/full-disk-liveness";
import { PROGRESS } from "../checker/liveness/liveness";
import { ENROLLMENT } from "../checker/liveness/named-nodes";
import { RESPONSE_IN_TIME } from "../checker/liveness/response-time";
import { LOG_ORDER } from "../checker/models/log-order";
import { LINEARIZABLE } from "../checker/run";
import { readScenario, scenarioFiles } from "../checker/scenario-file";
import { WATCH_DELIVERY } from "../checker/workloads/watchers";

describe("regression scenarios", () => {
  for (const path of scenarioFiles()) {
    const { invariant, scenario, story } = readScenario(path);
    test(`${basename(path)}: ${story}`, () => {
      const known = actionKinds.map(({ name }) => name);
      expect(known).toEqual(expect.arrayContaining(scenario.actions.map(({ kind }) => kind)));
      const demands = [
        RESPONSE_IN_TIME,
        WATCH_DELIVERY,
        LINEARIZABLE,
        LOG_ORDER,
        PROGRESS,
        FULL_DISK_LIVENESS,
        ENROLLMENT,
      ];
      const names = [...invariants.map(({ name }) => name), ...demands];
      expect(names).toContain(invariant);
      const { done, violation } = attempt(scenario);
      expect(violation).toBeNull();
      const times = Object.values(done).reduce((sum, count) => sum + count, 0);
      expect(times).toBe(scenario.actions.length);
    });
  }

  test("at least one scenario file exists", () => expect(scenarioFiles()).not.toBeEmpty());
});
