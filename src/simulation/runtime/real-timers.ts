/** The runtime's timers, even if a test runner installed fake ones before this module loaded. */
import { outerRealm } from "../../base/web-globals";

type Timers = Pick<
  typeof globalThis,
  "clearInterval" | "clearTimeout" | "setInterval" | "setTimeout"
> & {
  /** Undefined in browsers. */
  readonly setImmediate?: (callback: () => void) => void;
};

/** The fake timers of jest and vitest keep the originals here, with names like `_setTimeout`. */
interface Faked {
  readonly clock?: Readonly<Record<string, unknown>>;
}

/** jest replaces timers only in the realm of the test, and vitest in the outer one. */
const realm: Timers = outerRealm();

/** Returns a timer function that drives virtual time. Simulated code uses its injected clock. */
export function realTimer<Name extends keyof Timers>(name: Name): Timers[Name] {
  const timer = realm[name];
  return ((timer as Faked | undefined)?.clock?.[`_${name}`] ?? timer) as Timers[Name];
}
