import { TIME_ADVANCES } from "../check-names";
import type { Invariant } from "./invariant";

/** Limit on events per second of virtual time, far above any real workload. */
const EVENTS_MAX = 50_000;
const SECOND_MS = 1000;

/** L: detects livelocks, such as a timer that keeps firing immediately. */
export const timeAdvances: Invariant = {
  name: TIME_ADVANCES,
  watch: ({ cluster }, violate) => {
    let sinceMs = 0;
    let events = 0;
    return {
      onEvent() {
        const { nowMs } = cluster.clock;
        events++;
        if (nowMs - sinceMs >= SECOND_MS) {
          sinceMs = nowMs;
          events = 0;
        }
        if (events > EVENTS_MAX) violate(`${events} events in ${nowMs - sinceMs} ms`);
      },
    };
  },
};
