/** The story of an incident report, for more faults and seeds than `test/ui/report` plays. */
import { describe, test } from "bun:test";
import { FAULTS, playIncident } from "../../ui/report/seeded-incidents";

const SEEDS = [0, 1, 2, 3, 4, 5];

describe.each(Object.keys(FAULTS) as (keyof typeof FAULTS)[])("%s", (name) => {
  test.each(SEEDS)("the story is true (seed %d)", (seed) => playIncident(name, seed));
});
