/**
 * A report must read the journals of each release. In each recorded cluster, the leader was shut
 * down, then killed, and then frozen.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { balsa } from "../cluster/harness/command";
import { parseReport } from "../ui/report/report-file";
import { RELEASES, unpack } from "./releases";

interface Expected {
  readonly faults: readonly { kind: string; node: number; at: string }[];
  /** A time before the whole cluster was stopped. */
  readonly until: string;
}

/** How long the recording machine could take from a signal to its effect. */
const DELAY_MS_MAX = 5_000;
/** These releases did not record that their process had been paused. */
const WITHOUT_FREEZES = RELEASES.slice(0, RELEASES.indexOf("4238fe7"));

test.each([...RELEASES])("the journals of %s show every fault, and no gap", async (release) => {
  using data = await unpack<Expected>(`journals-and-exports/${release}`);
  const { faults, until } = data.expected;
  const directories = ["1", "2", "3"].flatMap((id) => [
    "--data",
    join(data.folder, "journals", id),
  ]);
  const since = new Date(Date.parse(faults[0].at) - 1_000).toISOString();
  const window = ["--since", since, "--until", until];
  const { code, err, out } = await balsa(
    [],
    ["report", "-", "--offline", ...directories, ...window],
  );
  expect(code, err).toBe(0);
  const { incidents } = parseReport(out).story;
  for (const { at, kind, node } of faults) {
    if (kind === "frozen" && WITHOUT_FREEZES.includes(release)) continue;
    const found = incidents.filter(
      ({ from_ms, nodes }) =>
        nodes.includes(node) && Math.abs(from_ms - Date.parse(at)) < DELAY_MS_MAX,
    );
    expect(found.map((incident) => incident.kind)).toContain(kind);
  }
  expect(incidents.filter(({ has_gap }) => has_gap)).toEqual([]);
});
