/** The story of a report, compared with the faults that were injected into a simulated cluster. */
import { test } from "bun:test";
import { playIncident } from "./seeded-incidents";

test.each([
  ["kill", 0],
  ["shutdown", 0],
  ["freeze", 0],
  ["partition", 1],
] as const)("names a %s and bounds its outage (seed %d)", (name, seed) => playIncident(name, seed));
