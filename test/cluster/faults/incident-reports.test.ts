/**
 * Causes five incidents under a steady writer, and compares the story of `balsa report` with what
 * the writer saw. `KEEP_REPORTS` names a folder that receives each page and the writer's account.
 */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { FaultKind } from "../../../src/ui/report/story/faults";
import type { Incident, Story } from "../../../src/ui/report/story/story";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { balsa } from "../harness/command";
import { eventually, pause } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";
import { faulty } from "../harness/wrappers";

const NAMES = "abc";
const WRITE_INTERVAL_MS = 30;
/** The writer sees each end of an outage late, by its interval and by delays of the machine. */
const WRITER_ERROR_MS = 500;
/** A busy machine can really pause a process, or slow its disk. */
const NOISE: readonly FaultKind[] = ["frozen", "slow_disk"];

/** Sends a write to each node in turn, without waiting for the previous one. */
class Writer {
  value = "value";
  failures = 0;
  slowestMs = 0;
  readonly #acknowledgedMs: number[] = [];
  readonly #timer: ReturnType<typeof setInterval>;
  readonly #requests: Promise<void>[] = [];

  constructor(nodes: NamedNodes) {
    this.#timer = setInterval(() => {
      const count = this.#requests.length;
      this.#requests.push(this.#write(nodes.urlOf(NAMES[count % NAMES.length]), count));
    }, WRITE_INTERVAL_MS);
  }

  async #write(url: string, count: number): Promise<void> {
    const startMs = performance.now();
    const body = JSON.stringify({ key: `load/${count}`, value: this.value });
    const isWritten = await fetch(`${url}/set?timeout=3s`, { method: "POST", body })
      .then(async (response) => (await response.text()) !== "" && response.ok)
      .catch(() => false);
    if (!isWritten) this.failures += 1;
    else {
      this.#acknowledgedMs.push(performance.now());
      this.slowestMs = Math.max(this.slowestMs, performance.now() - startMs);
    }
  }

  /** Waits for 30 more acknowledged writes. */
  async succeeds(): Promise<void> {
    const count = this.#acknowledgedMs.length + 30;
    await eventually("writes", EVENT_MS_MAX, () => this.#acknowledgedMs.length >= count || null);
  }

  /** The longest time between two acknowledged writes. */
  get outageMs(): number {
    const times = this.#acknowledgedMs;
    return Math.round(Math.max(...times.slice(1).map((atMs, at) => atMs - times[at])));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#requests);
  }
}

interface Stage {
  readonly nodes: NamedNodes;
  readonly writer: Writer;
  readonly leader: string;
  readonly followers: readonly string[];
}

interface Scenario {
  readonly kind: FaultKind;
  readonly flags?: readonly string[];
  readonly wrapper?: readonly string[];
  /** Causes the incident, and returns a part of the title that the story must give it. */
  cause(stage: Stage): Promise<string>;
}

/** Runs a scenario, checks the cause that the story names, and returns the incident. */
async function play(
  { cause, flags = [], kind, wrapper = [] }: Scenario,
  check: (incident: Incident, writer: Writer) => void = expectOutageInBounds,
): Promise<void> {
  await NamedNodes.run(async (nodes) => {
    nodes.flagsOf = () => ["--election-timeout", "1s", ...flags];
    nodes.variables = wrapper;
    nodes.start(NAMES);
    await nodes.ready("a");
    await nodes.settled(NAMES);
    const since = new Date().toISOString();
    await using writer = new Writer(nodes);
    await writer.succeeds();
    await pause(2_000);
    const { leader_id, members } = await nodes.settled(NAMES);
    const leader = members.find(({ id }) => id === leader_id).name;
    const followers = [...NAMES].filter((name) => name !== leader);
    const title = await cause({ nodes, writer, leader, followers });
    await writer.succeeds();
    await writer[Symbol.asyncDispose]();

    const file = join(process.env.KEEP_REPORTS ?? nodes.folder, `${kind}.html`);
    const all = [...NAMES].map((name) => nodes.node(name));
    const options = ["--since", since, "--timeout", "20s", "--force", "--json"];
    const { code, err, out } = await balsa(all, ["report", file, ...options]);
    expect(code, err).toBe(0);
    const story: Story = JSON.parse(out).story;
    const { failures, outageMs, slowestMs } = writer;
    const account = { leader, title, outageMs, failures, slowestMs, story };
    writeFileSync(file.replace(/html$/, "json"), JSON.stringify(account, null, 2));

    const whole = story.sentences.join("\n");
    const named = story.incidents.filter(
      (each) => each.kind === kind || !NOISE.includes(each.kind),
    );
    expect(
      named.map((each) => each.kind),
      whole,
    ).toEqual([kind]);
    expect(named[0].title, whole).toContain(title);
    check(named[0], writer);
  });
}

function expectOutageInBounds({ outages, text }: Incident, { outageMs }: Writer): void {
  expect(outages, text).toHaveLength(1);
  expect(outageMs, text).toBeGreaterThanOrEqual(outages[0].min_ms - WRITER_ERROR_MS);
  expect(outageMs, text).toBeLessThanOrEqual(outages[0].max_ms + WRITER_ERROR_MS);
}

test("names a killed leader", () =>
  play({
    kind: "killed",
    async cause({ leader, nodes }) {
      await nodes.node(leader).kill();
      await pause(4_000);
      nodes.start(leader, NAMES);
      await nodes.settled(NAMES);
      return `leader, node ${leader}, was killed`;
    },
  }));

test("names a partition", () =>
  play({
    kind: "cut_off",
    wrapper: faulty("partition"),
    async cause({ followers, leader, nodes }) {
      nodes.node(leader).signal("SIGUSR2");
      await pause(7_000);
      nodes.node(leader).signal("SIGUSR2");
      await nodes.settled(NAMES);
      return `node ${leader}, was cut off from nodes ${followers.join(" and ")}`;
    },
  }));

test("names slow disks, which delay writes but fail none", () =>
  play(
    {
      kind: "slow_disk",
      wrapper: faulty("slow-sync"),
      async cause({ followers, nodes }) {
        for (const name of followers) nodes.node(name).signal("SIGUSR2");
        await pause(9_000);
        for (const name of followers) nodes.node(name).signal("SIGUSR2");
        await pause(7_000);
        return `nodes ${followers.join(" and ")} were slow`;
      },
    },
    ({ outages, text }, { failures, outageMs }) => {
      expect(failures).toBe(0);
      expect(text).toContain("none failed, and the slowest took");
      for (const { min_ms } of outages) expect(min_ms).toBeLessThan(outageMs + WRITER_ERROR_MS);
    },
  ));

test("names a full quota", () =>
  play({
    kind: "quota_full",
    flags: ["--quota-bytes", "4MiB"],
    async cause({ nodes, writer }) {
      writer.value = "x".repeat(50_000);
      await eventually("a rejected write", EVENT_MS_MAX, () => writer.failures > 0 || null);
      await pause(5_000);
      writer.value = "value";
      await nodes.client(NAMES).deletePrefix("load/");
      return "memory quota was full";
    },
  }));

test("names a replaced disk", () =>
  play({
    kind: "disk_replaced",
    async cause({ leader, nodes }) {
      await nodes.wipe(leader);
      await pause(3_000);
      nodes.start(leader, NAMES);
      await nodes.ready(leader);
      await nodes.settled(NAMES);
      return `node ${leader}, stopped and came back with an empty disk`;
    },
  }));
