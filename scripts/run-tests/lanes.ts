/** Decides how a test file runs beside others. */
import { LANES, type Step } from "./step";

/**
 * The prefixes of files that rebuild `dist` or install packages from npm. They take turns in the
 * first lane, and keep the machine's network, which no other lane can reach.
 */
export const RUN_IN_FIRST_LANE: readonly string[] = [
  "test/cluster/install/",
  "test/cluster/faults/watches.test.ts",
];

/** Without network namespaces, files would share their ports, so each runs alone. */
export function placeFile(
  path: string,
  canIsolate: boolean,
): Pick<Step, "hasOwnNetwork" | "lanes"> {
  if (!canIsolate) return {};
  if (RUN_IN_FIRST_LANE.some((prefix) => path.startsWith(prefix))) return { lanes: [1] };
  return { lanes: LANES, hasOwnNetwork: true };
}
