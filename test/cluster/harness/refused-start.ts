/** Checks that an invalid start exits with code 2 and one error line. */
import { expect } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type NodeOptions, NodeProcess } from "./node-process";

const COULD_NOT_START = 2;
/** Matches informational log lines. */
const INFORMATION = /^\S+ info /;

let refusals = 0;

/** Runs a node that must fail to start, and returns its error line. */
export async function refusal(options: NodeOptions): Promise<string> {
  const logFile = `${options.logFile}.refused-${++refusals}`;
  const node = new NodeProcess({ ...options, logFile });
  node.start();
  try {
    expect(await node.exitCode(EVENT_MS_MAX)).toBe(COULD_NOT_START);
    const consoleErrors = node
      .log()
      .trimEnd()
      .split("\n")
      .filter((line) => !INFORMATION.test(line));
    const last = consoleErrors.pop() ?? "";
    // Once logging has started, a text log has the same error with a time and a level before it.
    const logged = consoleErrors.map((line) => line.replace(/^\S+ error node=\S+/, "balsa:"));
    expect([[], [last]]).toContainEqual(logged);
    return last;
  } finally {
    await node.kill();
  }
}
