/** Tests HTTP watches on every node and across a leader failure. */
import { expect, test } from "bun:test";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import type { NodeProcess } from "../harness/node-process";

interface WatchEvent {
  readonly id: number;
  readonly event: string;
  readonly data: { readonly revision: number; readonly events?: readonly { value?: unknown }[] };
}

/** Opens a watch and reads its events one at a time. */
async function watch(node: NodeProcess, query: string, received?: number) {
  const headers = received === undefined ? {} : { "last-event-id": `${received}` };
  const url = `http://127.0.0.1:${node.apiPort}/v1/watch?${query}`;
  const response = await fetch(url, { headers, signal: AbortSignal.timeout(EVENT_MS_MAX) });
  expect(response.status).toBe(200);
  const pieces = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  const next = async (): Promise<WatchEvent> => {
    while (!text.includes("\n\n")) {
      const { done, value } = (await pieces?.read()) ?? { done: true };
      if (done) throw new Error("the stream has ended");
      text += value;
    }
    const [message = ""] = text.split("\n\n", 1);
    text = text.slice(message.length + 2);
    if (message.startsWith(":")) return next();
    const [, id, event = "", data = ""] =
      /^(?:id: (\d+)\n)?event: (\w+)\ndata: (.*)$/.exec(message) ?? [];
    return { id: Number(id), event, data: JSON.parse(data) };
  };
  const change = async (): Promise<WatchEvent> => {
    const received = await next();
    return received.event === "change" ? received : change();
  };
  return { next, change, cancel: () => pieces?.cancel() };
}

const valuesIn = ({ data }: WatchEvent) => data.events?.map(({ value }) => value);

test("a watch gets writes from another node and resumes on a third", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const [one, other] = cluster.others(leader);
    if (!one || !other) throw new Error("expected three nodes");
    const first = await watch(one, "prefix=jobs/&key=name");
    const { data, event } = await first.next();
    expect([event, data.events]).toEqual(["progress", undefined]);
    await cluster.withClient(other, (client) => client.set("jobs/1", "a"));
    await cluster.withClient(leader, (client) => client.set("unrelated", "x"));
    await cluster.withClient(leader, (client) => client.set("name", "b"));
    expect(valuesIn(await first.change())).toEqual(["a"]);
    const last = await first.change();
    expect(valuesIn(last)).toEqual(["b"]);
    await first.cancel();

    await cluster.withClient(leader, (client) => client.set("jobs/1", "c"));
    await leader.kill();
    await cluster.writable();
    await cluster.withClient(one, (client) => client.set("jobs/2", "d"));
    const resumed = await watch(other, "prefix=jobs/&key=name", last.id);
    const [third, fourth] = [await resumed.change(), await resumed.change()];
    expect([third, fourth].map(valuesIn)).toEqual([["c"], ["d"]]);
    expect(fourth.id).toBeGreaterThan(third.id);

    const stopped = other.stop();
    const ended = (async () => {
      for (;;) {
        const received = await resumed.next();
        if (received.event === "end") return received.data;
      }
    })();
    expect(await ended).toMatchObject({ code: "shutting_down" });
    expect(await stopped).toBe(0);
  }));

const PROGRAM = `
import { createClient } from "./dist/client/index.js";
const client = createClient({ endpoints: process.argv.slice(1) });
for await (const { events } of client.watch({ key: "count", progress: true })) {
  console.log(events.map(({ value }) => value).join() || "begun");
  if (events[0]?.value === 40) break;
}
`;

test("a Node program gets every change once when its server dies", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const [other] = cluster.others(leader);
    if (!other) throw new Error("expected three nodes");
    const nodes = [leader, ...cluster.others(leader)].map(({ apiPort }) => `127.0.0.1:${apiPort}`);
    await Bun.$`${process.execPath} scripts/build.ts`.cwd(projectRoot).quiet();
    const command = ["node", "--input-type=module", "-e", PROGRAM, ...nodes];
    const program = Bun.spawn(command, { cwd: projectRoot, stdout: "pipe" });
    const pieces = program.stdout.pipeThrough(new TextDecoderStream()).getReader();
    let received = (await pieces.read()).value ?? "";
    expect(received).toStartWith("begun\n");
    for (let count = 1; count <= 40; count++) {
      if (count === 20) await leader.kill();
      const idempotencyKey = `${count}`;
      await eventually("the write", EVENT_MS_MAX, async () => {
        const reply = await cluster.withClient(other, (client) =>
          client.set("count", count, { idempotencyKey }),
        );
        return reply.ok ? true : null;
      });
    }
    for (let piece = await pieces.read(); !piece.done; piece = await pieces.read()) {
      received += piece.value;
    }
    const numbers = received.split("\n").filter((line) => /^\d+$/.test(line));
    expect(numbers).toEqual(Array.from({ length: 40 }, (_, at) => `${at + 1}`));
    expect(await program.exited).toBe(0);
  }));
