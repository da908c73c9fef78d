/** Plays outages against the dashboard's model, and compares its headline, figure and the truth. */
import { expect, test } from "bun:test";
import { STREAM_IDLE_MS_MAX } from "../../../src/client/model/limits";
import { TEST_MS_MAX } from "../../support/timeouts";
import { SimulatedPage } from "./simulated-page";

/** Covers a connection attempt that times out, the page's retry and a poll. */
const SETTLE_MS = 11_000;
const STEPS_PER_WRITE = 8;
/** Times have a resolution of a second, and ignore the pause of a failover. */
const TIME_ERROR_MS_MAX = 3_000;
const SEEDS = Number(process.env.BALSA_OUTAGE_SEEDS ?? 2);

const idsIn = (text = "") => (text.match(/\d+/g) ?? []).map(Number);
const idsMatching = (says, pattern) => [...says.matchAll(pattern)].flatMap(([, ids]) => idsIn(ids));
const idsOf = (nodes) => nodes.map(({ id }) => id);
const silentIn = (says) =>
  idsMatching(says, /Nodes? ([\d, and]+)(?:the leader, )?do(?:es)? not respond/g).sort();
const leadersIn = (says) => [
  ...idsMatching(says, /[Nn]ode (\d) (?:is|still acts as) the leader/g),
  ...idsMatching(says, /leader is node (\d)/g),
];

/** Returns the ways in which the headline contradicts the figure. */
function contradictions({ condition, faultOf, nodes, says, sides }) {
  const lost = nodes.filter(({ connectivity }) => connectivity === "lost");
  const responding = nodes.filter((node) => !lost.includes(node));
  const leaders = idsOf(responding.filter(({ role }) => role === "leader"));
  const hasBrokenLink = nodes.some((one) =>
    nodes.some((other) => one !== other && faultOf(one.id, other.id) !== null),
  );
  const isFaultless =
    !hasBrokenLink &&
    lost.length === 0 &&
    leaders.length === 1 &&
    responding.every(({ role }) => role !== "candidate");
  const hasQuorum = responding.length > nodes.length / 2 && sides[0]?.kind !== "minority";
  const checks = {
    "all is well beside a fault":
      (condition === "well" || /All is well/.test(says)) && !isFaultless,
    "no leader beside a leader's card": /no leader/i.test(says) && leaders.length > 0,
    "a leader without a card": leadersIn(says).some((id) => !leaders.includes(id)),
    "writes work without a quorum": /writes work/.test(says) && !(hasQuorum && leaders.length > 0),
    "other lost nodes": responding.length > 0 && `${silentIn(says)}` !== `${idsOf(lost)}`,
    "another partition": /Network partition/.test(says) !== sides.length > 0,
  };
  return Object.keys(checks).filter((name) => checks[name]);
}

/** A cluster with a page, and a record of the faults that were injected. */
class Outage {
  readonly stopped = new Set<number>();
  /** Cut directions, as `from>to`. */
  readonly cuts = new Set<string>();
  readonly history: string[] = [];
  /** A power loss closes no connection, so the page reconnects only after a timeout. */
  hasSilentStream = false;
  readonly writtenAtMs = new Map<string, number>();
  steps = 0;

  constructor(readonly page: SimulatedPage) {}

  get ids(): number[] {
    return idsOf(this.page.sim.nodes);
  }
  get running(): number[] {
    return this.ids.filter((id) => !this.stopped.has(id));
  }

  stop(id: number, how = "kill"): void {
    this.history.push(`${how} ${id}`);
    this.stopped.add(id);
    this.hasSilentStream ||= how === "losePower";
    this.page.sim[how](id);
  }

  cut(froms: number[], tos: number[]): void {
    this.history.push(`cut ${froms} > ${tos}`);
    for (const from of froms) {
      for (const to of tos.filter((id) => id !== from)) {
        this.cuts.add(`${from}>${to}`);
        this.page.sim.cut(from, to);
      }
    }
  }

  isolate(...ids: number[]): void {
    const others = this.ids.filter((id) => !ids.includes(id));
    this.cut(ids, others);
    this.cut(others, ids);
  }

  repair(): void {
    const { sim } = this.page;
    this.history.push("repair");
    sim.heal();
    for (const id of this.stopped) sim.node(id).isPaused ? sim.resume(id) : sim.boot(id);
    this.cuts.clear();
    this.stopped.clear();
  }

  /** Advances time, and checks the headline against the figure at every step. */
  run(ms: number): Promise<void> {
    return this.page.run(ms, () => {
      if (++this.steps % STEPS_PER_WRITE === 0) this.write();
      const { shown } = this.page;
      const found = contradictions(shown);
      if (found.length > 0) throw new Error(`${found} after ${this.history}: ${shown.says}`);
    });
  }

  /** Writes on the leader, if there is one, and remembers when on the browser's clock. */
  write(): void {
    const { host, sim } = this.page;
    const leader = sim.cluster.leader();
    if (!leader || this.stopped.has(leader.id)) return;
    const key = `key-${this.writtenAtMs.size}`;
    this.writtenAtMs.set(key, host.surroundings.wallMs());
    sim.set(key, "x", { via: leader });
  }

  /** Returns the errors of the times that the nodes show for these writes; null is unknown. */
  async timeErrorsMs(): Promise<(number | null)[]> {
    const { host, model, sim } = this.page;
    const errors = [];
    for (const node of sim.nodes) {
      const reading = model.cluster.feedOf(node.id).client().log({ prefix: "key-", limit: 1_000 });
      await this.page.run(500);
      const skewMs = node.wallMs - host.surroundings.wallMs();
      for (const { key, time } of (await reading).items) {
        errors.push(time ? Date.parse(time) - skewMs - this.writtenAtMs.get(key) : null);
      }
    }
    return errors;
  }

  /** Waits, and checks the headline and the figure against what happened. */
  async settle(): Promise<void> {
    await this.run(SETTLE_MS + (this.hasSilentStream ? STREAM_IDLE_MS_MAX : 0));
    this.hasSilentStream = false;
    const { running, cuts } = this;
    const { condition, faultOf, nodes, says } = this.page.shown;
    const context = `after ${this.history}: ${says}`;
    const isLinked = (a, b) => !cuts.has(`${a}>${b}`) && !cuts.has(`${b}>${a}`);
    const live = nodes.filter(({ connectivity }) => connectivity === "live");
    expect(idsOf(live), context).toEqual(running);
    for (const from of running) {
      const working = running.filter((to) => to === from || faultOf(from, to) === null);
      expect(working, context).toEqual(running.filter((to) => isLinked(from, to)));
    }
    const needed = (this.ids.length + 1) / 2;
    const around = (id) => running.filter((other) => isLinked(id, other));
    const works = running.some((id) => around(id).length >= needed);
    const leaderId = this.page.sim.cluster.leader()?.id;
    expect(condition === "down", context).toBe(!works);
    expect(leadersIn(says), context).toEqual(works ? [leaderId] : []);
    const isLastQuorum = works && new Set(around(leaderId).flatMap(around)).size === needed;
    expect(says.includes("One more failure stops writes"), context).toBe(isLastQuorum);
  }
}

function injectFault(outage: Outage, random): void {
  const { ids, page, running } = outage;
  const leaderId = page.sim.cluster.leader()?.id;
  const [first, other] = random.shuffled(running);
  const id = running.includes(leaderId) && random.chance(0.4) ? leaderId : first;
  random.pick([
    () => outage.stop(id, "kill"),
    () => outage.stop(id, random.pick(["pause", "losePower"])),
    () => outage.isolate(id),
    () => outage.isolate(first, other),
    () => outage.cut([id], ids),
    () => outage.cut(ids, [id]),
    () => outage.cut([first], [other]),
  ])();
}

const cases = [3, 5].flatMap((nodes) => Array.from({ length: SEEDS }, (_, at) => [nodes, at + 1]));

test.each(cases)(
  "the headline agrees with the figure and the faults of %d nodes, seed %d",
  async (nodes, seed) => {
    await using page = new SimulatedPage({ nodes, seed });
    const random = page.sim.cluster.random.fork(`outages-${nodes}`);
    const outage = new Outage(page);
    await page.open(random.whole(1, nodes));
    await outage.run(1_000);
    for (let round = 0; round < 2; round++) {
      injectFault(outage, random);
      await (random.chance(0.5) ? outage.settle() : outage.run(random.whole(0, 3_000)));
      injectFault(outage, random);
      await outage.settle();
      outage.repair();
      await outage.settle();
      expect(page.shown.says).toMatch(/^All is well|Reads and writes work\.$/);
    }
    const errors = await outage.timeErrorsMs();
    const known = errors.filter((ms) => ms !== null);
    expect(
      known.filter((ms) => Math.abs(ms) > TIME_ERROR_MS_MAX),
      `${outage.history}`,
    ).toEqual([]);
    expect(known.length).toBeGreaterThan(errors.length / 2);
  },
  TEST_MS_MAX,
);

test.each([
  ["/v1/inspect", 2_300],
  ["/v1/inspect/live", 2_300],
  ["/v1/inspect/live", 7_000],
])("a first %s that takes %d ms does not hide the majority", async (path, delayMs) => {
  await using page = new SimulatedPage({ nodes: 3, seed: 1 });
  const outage = new Outage(page);
  outage.isolate(2);
  await page.run(5_000);
  const slow = new Set([1, 3].map((id) => `http://node-${id}:8080${path}`));
  page.delayMsOf = (url) => (slow.delete(url) ? delayMs : 0);
  await page.open(1);
  await page.run(12_000, () => expect(page.shown.condition).not.toBe("down"));
  expect(slow.size).toBe(0);
  expect(page.shown.says).toStartWith("Network partition: node 2 cannot reach nodes 1 and 3.");
  expect(page.model.cluster.feedOf(3).inspection.value).not.toBeNull();
});

test("names a dead node beside a partition, and the last quorum", async () => {
  await using page = new SimulatedPage({ nodes: 5, seed: 1 });
  const outage = new Outage(page);
  await page.open(1);
  await outage.run(1_000);
  outage.stop(4);
  outage.stop(5);
  await outage.settle();
  expect(page.shown.says).toMatch(/^Nodes 4 and 5 do not respond\. .* One more failure stops/);
  outage.isolate(2);
  await outage.settle();
  expect(page.shown.says).toBe(
    "Network partition: no side has a quorum. Nodes 4 and 5 do not respond. Writes fail.",
  );
});

test("a leader that only the page cannot reach is no outage", async () => {
  await using page = new SimulatedPage({ nodes: 3, seed: 1 });
  const leader = page.sim.leader();
  await page.open(page.sim.others(leader)[0].id);
  await page.run(1_000);
  page.host.cut(leader);
  await page.run(10_000, () => expect(page.shown.condition).not.toBe("down"));
  expect(page.shown.says).toStartWith(`Node ${leader.id}, the leader, does not respond.`);
  page.host.heal();
  await page.run(SETTLE_MS);
  expect(page.shown.condition).toBe("well");
});

test("a page that is cut off with a minority does not deny the leader", async () => {
  await using page = new SimulatedPage({ nodes: 3, seed: 1 });
  const [home, other] = page.sim.others(page.sim.leader());
  const outage = new Outage(page);
  await page.open(home.id);
  await page.run(1_000);
  for (const node of [page.sim.leader(), other]) page.host.cut(node);
  outage.isolate(home.id);
  await page.run(SETTLE_MS, () => expect(page.shown.says).not.toMatch(/no leader/i));
  expect(page.shown.says).toContain("The nodes that respond have no quorum");
});

test("notices within two seconds that all nodes are frozen, and plots no load", async () => {
  await using page = new SimulatedPage({ nodes: 3, seed: 1 });
  await page.open(1);
  await page.run(2_000);
  for (const { id } of page.sim.nodes) page.sim.pause(id);
  await page.run(2_000);
  expect(page.shown.says).toStartWith("No node responds.");
  const silentMs = Date.now();
  await page.run(7_000);
  for (const { id } of page.sim.nodes) page.sim.resume(id);
  await page.run(SETTLE_MS);
  const { loads, times } = page.model.plottedLoad.value;
  const during = loads.filter((_, at) => Math.abs(times[at] * 1_000 - silentMs - 3_500) < 3_500);
  expect(new Set(during.map(({ writesPerSecond }) => writesPerSecond))).toEqual(new Set([null]));
  expect(loads.at(-1).writesPerSecond).toBe(0);
});

test("writes without a quorum count as failures, not as load", async () => {
  await using page = new SimulatedPage({ nodes: 3, seed: 1 });
  await page.open(1);
  const outage = new Outage(page);
  outage.stop(2);
  outage.stop(3);
  await page.run(2_000);
  const url = "http://node-1:8080/v1/kv/a?timeout=100ms";
  await page.run(3_000, () => void page.host.surroundings.fetch(url, { method: "PUT", body: "1" }));
  const { loads } = page.model.plottedLoad.value;
  expect(Math.max(...loads.map(({ writesPerSecond }) => writesPerSecond))).toBe(0);
  expect(loads.at(-1).failedPerSecond).toBeGreaterThan(15);
});

test("the page follows the leader until a node is pinned", async () => {
  await using page = new SimulatedPage({ nodes: 3, seed: 1 });
  await page.open(1);
  const transfer = async (to) => {
    page.sim.transfer(to);
    await page.run(2_000);
    return page.model.shownNode.value.id;
  };
  expect([await transfer(2), await transfer(3)]).toEqual([2, 3]);
  page.model.chosenNode.value = 3;
  expect(await transfer(2)).toBe(3);
  page.model.chosenNode.value = 9;
  expect(page.model.shownNode.value.id).toBe(2);
});
