/** Shows the progress of a long transfer on standard error. */
import type { Context } from "./context";

/** A transfer that ends within this time prints nothing. */
const PROGRESS_INTERVAL_MS = 2000;

/** Returns a function that prints its line if the interval has passed. `--json` silences it. */
export function createProgress({ isJson, paint, terminal, wallMs }: Context) {
  let shownAtMs = wallMs();
  return (describe: () => string): void => {
    if (isJson || Math.abs(wallMs() - shownAtMs) < PROGRESS_INTERVAL_MS) return;
    shownAtMs = wallMs();
    terminal.printError(paint("dim", `balsa: ${describe()}`));
  };
}
