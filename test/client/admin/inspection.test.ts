/** Tests of following transitions across broken streams and nodes. */
import { describe, expect, test } from "bun:test";
import { createClient, type Followed, type FollowOptions } from "../../../src/client";
import { FakeNetwork, fakeResponse, problem } from "../fake-network";
import { streaming, transition, transitionEvent } from "../scripted-stream";

const [A, B] = ["http://a:1", "http://b:2"] as const;

/** Collects the first `count` events as text. */
async function hear(network: FakeNetwork, count: number, options: FollowOptions = {}) {
  const { surroundings } = network;
  const client = createClient({ endpoints: [A, B], surroundings, timeoutMs: 3_000 });
  const aborter = new AbortController();
  const received: Followed[] = [];
  const listen = async () => {
    const { signal } = aborter;
    for await (const followed of client.inspection.follow({ ...options, signal })) {
      received.push(followed);
      if (received.length === count) aborter.abort();
    }
  };
  await network.settle(listen());
  return received.map(formatMessage);
}

function formatMessage(followed: Followed): string {
  switch (followed.kind) {
    case "opened":
      return `opened ${followed.node}`;
    case "transition":
      return `${followed.transition.node}:${followed.transition.seq}`;
    case "gap":
      return `gap ${followed.from} to ${followed.first_seq}`;
    case "lost":
      return `lost ${followed.endpoint}: ${followed.reason}`;
  }
}

describe("inspection.follow", () => {
  test("parses events regardless of chunk boundaries", async () => {
    const network = new FakeNetwork();
    const events = [transition(1, 5, 10), transition(1, 6, 11)].map((one) => transitionEvent(one));
    const text = `: beat\n\n${events.join("")}`;
    network.script(A, streaming(1, [...text], "is silent"));
    expect(await hear(network, 3)).toEqual(["opened 1", "1:5", "1:6"]);
    expect(network.headersSent[0]).toMatchObject({ accept: "text/event-stream" });
  });

  test("sends the machine filter and the first sequence number", async () => {
    const network = new FakeNetwork();
    network.script(A, streaming(1, [transitionEvent(transition(1, 5, 10))]), "refused");
    network.script(B, streaming(2, [transitionEvent(transition(2, 9, 11))], "is silent"));
    await hear(network, 5, { machine: "replicator/2", from: 5 });
    expect(network.requests[0]).toEndWith("/v1/inspect/transitions?machine=replicator%2F2&from=5");
    // The sequence number applies only to the first node.
    expect(network.requests.at(-1)).toEndWith("/v1/inspect/transitions?machine=replicator%2F2");
  });

  test("resumes on another node from the time at which the stream broke", async () => {
    const network = new FakeNetwork();
    const first = [transition(1, 5, 10), transition(1, 6, 20)].map(transitionEvent);
    const others = [transition(2, 90, 9), transition(2, 91, 20), transition(2, 92, 21)].map(
      transitionEvent,
    );
    network.script(
      A,
      streaming(1, first, "breaks"),
      streaming(1, [transitionEvent(transition(1, 7, 15))]),
    );
    network.script(B, streaming(2, others), "refused");
    expect(await hear(network, 9)).toEqual([
      "opened 1",
      "1:5",
      "1:6",
      "lost http://a:1: the connection was lost",
      "opened 2",
      "2:92",
      "lost http://b:2: the stream ended",
      "opened 1",
      // On a node seen before, it resumes after the last sequence number, regardless of clocks.
      "1:7",
    ]);
    const resumed = network.headersSent.map((headers) => headers["last-event-id"] ?? null);
    expect(resumed).toEqual([null, null, "6"]);
  });

  test("reports gap and end events", async () => {
    const network = new FakeNetwork();
    const gap = `event: gap\ndata: {"from":59,"first_seq":400}\n\n`;
    const end = `event: end\ndata: {"code":"shutting_down","says":"this node is going"}\n\n`;
    network.script(A, streaming(1, [gap, end, transitionEvent(transition(1, 5, 10))]));
    network.script(B, streaming(2, [], "is silent"));
    expect(await hear(network, 4)).toEqual([
      "opened 1",
      "gap 59 to 400",
      "lost http://a:1: this node is going",
      "opened 2",
    ]);
  });

  test("leaves an idle node although the connection is open", async () => {
    const network = new FakeNetwork();
    network.script(A, streaming(1, [": beat\n\n"], "is silent"));
    network.script(B, streaming(2, [], "is silent"));
    expect(await hear(network, 3)).toEqual([
      "opened 1",
      "lost http://a:1: no data was received for 15 s",
      "opened 2",
    ]);
    expect(network.now).toBeGreaterThanOrEqual(15_000);
  });

  test("closes the connection when the consumer stops", async () => {
    const network = new FakeNetwork();
    const requests: Request[] = [];
    network.script(A, (request) => {
      requests.push(request);
      return streaming(1, [transitionEvent(transition(1, 5, 10))], "is silent")(request);
    });
    const { surroundings } = network;
    const client = createClient({ endpoints: [A], surroundings });
    for (const received of [1, 2]) {
      const events = client.inspection.follow();
      for (let at = 0; at < received; at++) await events.next();
      await events.return();
      expect(requests.at(-1)?.signal.aborted).toBe(true);
    }
  });

  test("reports failures and keeps retrying while no node responds", async () => {
    const network = new FakeNetwork();
    network.script(A, "refused");
    network.script(B, "refused");
    const lost = expect.stringMatching(/^lost null: no node can be reached: /);
    expect(await hear(network, 3)).toEqual([lost, lost, lost]);
    expect(network.now).toBeGreaterThan(3 * 2_000);
  });

  test("throws on a permanent error", async () => {
    const network = new FakeNetwork();
    network.script(A, () => fakeResponse(410, problem(410, "compacted")));
    await expect(hear(network, 1, { from: 1 })).rejects.toMatchObject({ code: "compacted" });
  });
});

test("machines, transitions, chart, live and why return the API's responses", async () => {
  const network = new FakeNetwork();
  const { surroundings } = network;
  const { inspection } = createClient({ endpoints: [A], surroundings });
  expect((await inspection.machines()).node).toBe(1);
  expect((await inspection.transitions({ limit: 5, machine: "raft" })).items).toBeArray();
  expect((await inspection.chart()).mermaid).toStartWith("stateDiagram-v2");
  expect((await inspection.chart("replicator/2")).chart).toBe("replicator");
  expect(await inspection.live()).toMatchObject({ node: 1, log: { commit_index: 5 } });
  expect((await inspection.why()).summary).toBeString();
  await expect(inspection.chart("none")).rejects.toMatchObject({ code: "not_found" });
});
