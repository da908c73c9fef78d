/**
 * Runs a test in a network namespace of its own, in which all of 10.0.0.0/16 is local. The manual's
 * addresses and ports then work as written, and nodes treat them as reachable from other machines.
 *
 * A process cannot change its namespace, so the test runs its file again in a new one.
 */
import { test } from "bun:test";
import { hasPrograms, requires } from "../../../support/requirements";

const TIMEOUT_MS = 600_000;
const UNSHARE = ["unshare", "--net", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"])];
const SET_UP = 'ip link set lo up; ip address add 10.0.0.1/16 dev lo; exec "$@"';
const isolated = (...command: string[]) => [...UNSHARE, "sh", "-ec", SET_UP, "sh", ...command];

/** In the inner process, the position of its test in the file. Titles need not be unique. */
const { TEST_IN_OWN_NETWORK } = process.env;
const canIsolate =
  TEST_IN_OWN_NETWORK !== undefined ||
  (hasPrograms({ unshare: "util-linux", ip: "iproute2" }) &&
    requires(Bun.spawnSync(isolated("true")).success, "no network namespaces"));
const testCounts = new Map<string, number>();

async function runAgain(file: string, title: string, position: number): Promise<void> {
  const options = ["--path-ignore-patterns", "none", "-t", RegExp.escape(title)];
  const child = Bun.spawn(isolated(process.execPath, "test", file, ...options), {
    env: { ...process.env, TEST_IN_OWN_NETWORK: `${position}`, no_proxy: "*" },
    stdio: ["ignore", "inherit", "pipe"],
    timeout: TIMEOUT_MS,
  });
  // The prefix keeps the inner summary from being counted as that of this run.
  const output = (await child.stderr.text()).replace(/^/gm, "| ");
  if ((await child.exited) !== 0 || !/^\| {2}1 pass$/m.test(output)) throw new Error(`\n${output}`);
}

export function testInOwnNetwork(title: string, play: () => Promise<void>): void {
  const file = Bun.main;
  const position = testCounts.get(file) ?? 0;
  testCounts.set(file, position + 1);
  if (TEST_IN_OWN_NETWORK === undefined) {
    test.skipIf(!canIsolate)(title, () => runAgain(file, title, position), TIMEOUT_MS + 10_000);
  } else if (TEST_IN_OWN_NETWORK === `${position}`) {
    test(title, play, TIMEOUT_MS - 10_000);
  }
}
