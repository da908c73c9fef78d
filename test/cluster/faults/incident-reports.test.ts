/**
 * Causes incidents under a steady writer, and compares the story of `balsa report` with what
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
import { isTimed } from "../harness/timing";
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

  /** When the longest time without an acknowledged write began, in ms since the epoch. */
  get outageFromMs(): number {
    const times = this.#acknowledgedMs;
    const gaps = times.slice(1).map((atMs, at) => atMs - times[at]);
    return performance.timeOrigin + times[gaps.indexOf(Math.max(...gaps))];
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
  /** The name of the report's file. The default is the first kind. */
  readonly name?: string;
  /** The kinds of the incidents that the story must have, in order. */
  readonly kinds: readonly FaultKind[];
  readonly flags?: readonly string[];
  readonly wrapper?: readonly string[];
  /** Causes the incidents, and returns a part of the title that the story must give each. */
  cause(stage: Stage): Promise<readonly string[]>;
}

/** Runs a scenario, checks the causes that the story names, and passes the first to `check`. */
async function play(
  { cause, flags = [], kinds, name = kinds[0], wrapper = [] }: Scenario,
  check: (incident: Incident, writer: Writer, story: Story) => void = expectOutageInBounds,
): Promise<void> {
  await NamedNodes.run(async (nodes) => {
    nodes.flagsOf = () => ["--election-timeout", isTimed ? "1s" : "2s", ...flags];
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
    const titles = await cause({ nodes, writer, leader, followers });
    await writer.succeeds();
    await writer[Symbol.asyncDispose]();

    const file = join(process.env.KEEP_REPORTS ?? nodes.folder, `${name}.html`);
    const all = [...NAMES].map((each) => nodes.node(each));
    const options = ["--since", since, "--timeout", "20s", "--force", "--json"];
    const { code, err, out } = await balsa(all, ["report", file, ...options]);
    expect(code, err).toBe(0);
    const story: Story = JSON.parse(out).story;
    const { failures, outageMs, slowestMs } = writer;
    const account = { leader, titles, outageMs, failures, slowestMs, story };
    writeFileSync(file.replace(/html$/, "json"), JSON.stringify(account, null, 2));

    const whole = story.sentences.join("\n");
    // A busy machine can cause incidents of any kind, besides those of the scenario.
    const isCaused = ({ kind, title }: Incident) =>
      kinds.some((caused, at) => kind === caused && title.includes(titles[at]));
    const isNamed = ({ kind }: Incident) => kinds.includes(kind) || !NOISE.includes(kind);
    const named = story.incidents.filter(isTimed ? isNamed : isCaused);
    expect(
      named.map((each) => each.kind),
      whole,
    ).toEqual([...kinds]);
    for (const [at, title] of titles.entries()) expect(named[at].title, whole).toContain(title);
    check(named[0], writer, story);
  });
}

function expectOutageInBounds({ outages, text }: Incident, { outageMs }: Writer): void {
  if (!isTimed) return;
  expect(outages, text).toHaveLength(1);
  expect(outageMs, text).toBeGreaterThanOrEqual(outages[0].min_ms - WRITER_ERROR_MS);
  expect(outageMs, text).toBeLessThanOrEqual(outages[0].max_ms + WRITER_ERROR_MS);
}

test("names a killed leader", () =>
  play({
    kinds: ["killed"],
    async cause({ leader, nodes }) {
      await nodes.node(leader).kill();
      await pause(4_000);
      nodes.start(leader, NAMES);
      await nodes.settled(NAMES);
      return [`leader, node ${leader}, was killed`];
    },
  }));

test("names a partition", () =>
  play({
    kinds: ["cut_off"],
    wrapper: faulty("partition"),
    async cause({ followers, leader, nodes }) {
      nodes.node(leader).signal("SIGUSR2");
      await pause(7_000);
      nodes.node(leader).signal("SIGUSR2");
      await nodes.settled(NAMES);
      return [`node ${leader}, was cut off from nodes ${followers.join(" and ")}`];
    },
  }));

// On a busy machine, the story can attribute these to a frozen node.
if (isTimed) {
  test("names slow disks, which delay writes but fail none", () =>
    play(
      {
        kinds: ["slow_disk"],
        wrapper: faulty("slow-sync"),
        async cause({ followers, nodes }) {
          for (const name of followers) nodes.node(name).signal("SIGUSR2");
          await pause(9_000);
          for (const name of followers) nodes.node(name).signal("SIGUSR2");
          await pause(7_000);
          return [`nodes ${followers.join(" and ")} were slow`];
        },
      },
      ({ outages, text }, { failures, outageMs }) => {
        expect(failures).toBe(0);
        expect(text).toContain("syncs took about");
        for (const { min_ms } of outages) expect(min_ms).toBeLessThan(outageMs + WRITER_ERROR_MS);
      },
    ));

  test("names a full quota", () =>
    play({
      kinds: ["quota_full"],
      flags: ["--quota-bytes", "4MiB"],
      async cause({ nodes, writer }) {
        writer.value = "x".repeat(50_000);
        await eventually("a rejected write", EVENT_MS_MAX, () => writer.failures > 0 || null);
        await pause(5_000);
        writer.value = "value";
        await nodes.client(NAMES).deletePrefix("load/");
        return ["memory quota was full"];
      },
    }));
}

test("names a replaced disk", () =>
  play({
    name: "disk_replaced",
    kinds: ["exited", "disk_replaced"],
    async cause({ leader, nodes }) {
      await nodes.wipe(leader);
      await pause(3_000);
      nodes.start(leader, NAMES);
      await nodes.ready(leader);
      await nodes.settled(NAMES);
      return [`node ${leader}, stopped`, `Node ${leader} came back with an empty data directory`];
    },
  }));

test("dates a power cut after a calm time, and tells it as one incident", () =>
  play(
    {
      name: "power_cut",
      kinds: ["killed"],
      async cause({ nodes }) {
        await pause(12_000);
        await Promise.all([...NAMES].map((name) => nodes.node(name).kill()));
        await pause(6_000);
        nodes.start(NAMES);
        await nodes.settled(NAMES);
        return ["All 3 nodes were killed, crashed or lost power"];
      },
    },
    (incident, writer) => {
      expectOutageInBounds(incident, writer);
      if (!isTimed) return;
      const [{ from_bounds, min_ms }] = incident.outages;
      const [earliestMs, latestMs] = from_bounds;
      expect(writer.outageFromMs).toBeWithin(
        earliestMs - WRITER_ERROR_MS,
        latestMs + WRITER_ERROR_MS,
      );
      // Without a sign of life, the start could be anywhere in the calm time or in the power cut.
      expect(writer.outageFromMs - earliestMs).toBeLessThan(6_000);
      expect(min_ms).toBeGreaterThan(3_000);
    },
  ));

test("tells the kill of a leader before the shutdown that followed it", () =>
  play(
    {
      name: "supervisor",
      kinds: ["killed", "shutdown"],
      async cause({ followers, leader, nodes, writer }) {
        await nodes.node(leader).kill();
        await writer.succeeds();
        await nodes.stop(followers.join(""));
        await pause(2_000);
        nodes.start(NAMES);
        await nodes.settled(NAMES);
        return [`leader, node ${leader}, was killed`, "shut down"];
      },
    },
    (_, { outageMs }, { incidents }) => {
      const text = incidents.map((each) => each.text).join("\n");
      const terms = [...text.matchAll(/elected in term (\d+)/g)].map(([, term]) => Number(term));
      expect(terms.length, text).toBeGreaterThan(1);
      expect(terms, text).toEqual(terms.toSorted((a, b) => a - b));
      const maxMs = incidents
        .flatMap(({ outages }) => outages)
        .reduce((sum, { max_ms }) => sum + max_ms, 0);
      if (isTimed) expect(maxMs + WRITER_ERROR_MS, text).toBeGreaterThan(outageMs);
    },
  ));

test("names the damage for which a node has replaced itself", () =>
  play(
    {
      name: "damaged",
      kinds: ["killed", "damaged"],
      async cause({ followers: [name], nodes }) {
        await nodes.corrupt(name, "log-");
        // Peers detect a kill when a connection is refused, and their backoff can last a second.
        await pause(2_000);
        nodes.start(name, NAMES);
        await nodes.logs(name, "has replaced itself");
        await nodes.settled(NAMES);
        return [`Node ${name} was killed`, `Node ${name} found that its data was damaged`];
      },
    },
    (_, __, { caveats, sentences }) =>
      expect([...sentences, ...caveats].join()).not.toMatch(/did not respond|empty|shut down/),
  ));

test("names a leader that was removed on purpose", () =>
  play(
    {
      name: "removed",
      kinds: ["membership"],
      async cause({ followers, leader, nodes }) {
        const { leader_id } = await nodes.settled(NAMES);
        await nodes.client(followers.join("")).members.remove(leader_id);
        await nodes.settled(followers.join(""));
        await pause(2_000);
        return [`The leader, node ${leader}, was removed from the cluster`];
      },
    },
    (incident, writer, { caveats, sentences }) => {
      expectOutageInBounds(incident, writer);
      const absent = /stopped|return|not respond|node \d/i;
      expect([...sentences, ...caveats].join()).not.toMatch(absent);
    },
  ));
