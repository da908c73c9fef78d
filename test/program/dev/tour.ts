/** Runs the commands of the README's tour on real processes. Only the ports differ. */
import { expect } from "bun:test";
import { eventually } from "../../cluster/harness/deadline";
import { DevFolder } from "../../cluster/harness/dev-folder";
import { readPage } from "../../support/markdown";
import { EVENT_MS_MAX } from "../../support/timeouts";

const [tour] = readPage("README.md").split("## A short tour")[1].split("\n## ");
const linesOf = (block: RegExp) =>
  [...tour.matchAll(block)].flatMap(([, text]) => text.split("\n"));
const commands = linesOf(/```sh\n(.*?)\n```/gs);
const shownLines = linesOf(/```text\n(.*?)\n```/gs);

/** Times, terms and nodes vary between runs, and "…" stands for omitted text. */
function expectShownLinesIn(output: string): void {
  const normalize = (text: string) => text.replace(/\d+/g, "0").replace(/ +/g, " ");
  expect(shownLines).not.toBeEmpty();
  for (const line of shownLines) {
    const pattern = normalize(line).split("…").map(RegExp.escape).join(".*");
    expect(normalize(output)).toMatch(new RegExp(`^${pattern}$`, "m"));
  }
}

/** A part of each command, and its output. */
const STEPS: readonly (readonly [string, RegExp])[] = [
  ["/set", /"revision":1\b/],
  ["/get/name", /"value":"balsa"/],
  ["/cluster/status", /"leader":{/],
  ["transfer 1", /node 1/],
  ["isolate leader", /^isolated node 1 from nodes 2 and 3; node [23] leads/],
  ["minority", /"outcome":"not_applied"/],
  ["majority", /"revision":2\b/],
  ["heal", /^reconnected node 1; node \d leads/],
  ["/get/name", /"value":"majority"/],
  ["kill leader", /^killed node \d$/],
  ["still here", /^set at revision 3$/],
  ["dev start", /^started node \d$/],
  ["inspect raft", /candidate in term.*leader\.serving/s],
  ["snapshot", /snapshot/],
  ["dev add", /^added node 4 .* under n1 /],
  ["dev add", /^added node 5 .* under n2 /],
  ["status", /of 5 voters reachable, 3 needed/],
  ["/v1/jobs ", /"added":true/],
  ["/v1/jobs/claim", /"value":"\/about"/],
];

export async function runTour(startCommand: (folder: DevFolder) => string): Promise<void> {
  await using folder = new DevFolder();
  const cluster = folder.start(startCommand(folder));
  await cluster.prints(/ready in/);
  // On an overloaded machine, a leader can really be slow to confirm its followers' reads.
  const hasLed = (id: number) => cluster.output().includes(`node=${id} this node is the leader`);
  for (const id of [1, 2, 3].filter((id) => !hasLed(id))) {
    expect(cluster.output()).not.toContain(`node=${id} slow read`);
  }
  const allHave = async (ids: readonly number[], value: string) => {
    for (const id of ids) {
      const read = `get name --stale --endpoints ${folder.address(id)}`;
      const hasValue = async () => (await folder.balsa(read)) === value || null;
      await eventually(`${value} on node ${id}`, EVENT_MS_MAX, hasValue);
    }
  };
  expect(commands).toHaveLength(STEPS.length);
  const hasSteppedDown = async () =>
    JSON.parse(await folder.run(`curl ${folder.address(1)}/cluster/status`)).leader === null ||
    null;
  const outputs: string[] = [];
  for (const [at, [part, output]] of STEPS.entries()) {
    const command = commands[at].replace(/127\.0\.0\.1:808(\d)/, (_, id) => folder.address(+id));
    expect(command).toContain(part);
    if (part === "minority") await eventually("node 1 steps down", EVENT_MS_MAX, hasSteppedDown);
    outputs.push(await folder.run(command));
    expect(outputs[at]).toMatch(output);
    if (part === "majority") await allHave([1], "balsa");
    if (part === "heal") await allHave([1, 2, 3], "majority");
  }
  expectShownLinesIn(outputs.join("\n"));
  await allHave([4, 5], "still here");
  // These are the nodes that `overmind stop n1` stops.
  await folder.balsa("dev kill 1 4");
  expect(await folder.balsa("set name last --timeout 30s")).toBe("set at revision 6");
  await cluster.signalGroup("SIGINT");
}
