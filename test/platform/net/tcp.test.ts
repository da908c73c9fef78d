import { afterEach, describe, expect, test } from "bun:test";
import { defaultLinkLimits, type LinkLimits } from "../../../src/actors/links/link-environment";
import { PeerLinks } from "../../../src/actors/links/peer-links";
import type { ByteStream, StreamHandlers, StreamListener } from "../../../src/actors/links/stream";
import { StartupError } from "../../../src/model/errors";
import type { Hello, Refusal } from "../../../src/model/messages";
import { clusterId, nodeId } from "../../../src/model/types";
import { bunClock } from "../../../src/platform/clock";
import { helloOf } from "../../codec/hello-fixture";
import { plainTcp } from "../../support/plain-tcp";
import { EVENT_MS_MAX } from "../../support/timeouts";

/** Generous timeouts, so that a busy machine does not drop links. */
const limits: LinkLimits = {
  ...defaultLinkLimits,
  connection: {
    ...defaultLinkLimits.connection,
    connectTimeoutMs: EVENT_MS_MAX,
    handshakeTimeoutMs: EVENT_MS_MAX,
    silenceTimeoutMs: EVENT_MS_MAX,
    flushTimeoutMs: EVENT_MS_MAX,
  },
  acceptance: {
    handshakeTimeoutMs: EVENT_MS_MAX,
    silenceTimeoutMs: EVENT_MS_MAX,
    flushTimeoutMs: EVENT_MS_MAX,
  },
};

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

/** Resolves when `condition` holds. It is checked after each recorded event. */
class EventLog {
  readonly lines: string[] = [];
  private readonly waiting = new Set<() => void>();

  note(line: string): void {
    this.lines.push(line);
    for (const check of this.waiting) check();
  }

  async until(condition: (lines: readonly string[]) => boolean): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = () => condition(this.lines) && resolve();
    this.waiting.add(check);
    check();
    await promise;
    this.waiting.delete(check);
  }

  waitFor(line: string): Promise<void> {
    return this.until((lines) => lines.includes(line));
  }
}

interface Node {
  readonly links: PeerLinks;
  readonly events: EventLog;
  readonly received: Uint8Array[];
}

async function startNode(hello: Hello, checkHello: (hello: Hello) => Refusal | null = () => null) {
  const links = new PeerLinks({
    listen: "127.0.0.1:0",
    network: plainTcp,
    clock: bunClock,
    seed: hello.nodeId,
    limits,
  });
  const node: Node = { links, events: new EventLog(), received: [] };
  await links.start({
    hello: () => hello,
    validateHello: checkHello,
    onHandshake: ({ nodeId }) => node.events.note(`met ${nodeId}`),
    onLost: (peer, reason) => node.events.note(`lost ${peer}: ${reason}`),
    onRefused: (peer, { detail }) => node.events.note(`refused by ${peer}: ${detail}`),
    onMessage: (_, message) => {
      node.received.push(message);
      node.events.note("message");
    },
    onFault: (_, reason) => node.events.note(`fault: ${reason}`),
  });
  closers.push(() => links.stop());
  return node;
}

const dial = (node: Node, id: number, to: Node) =>
  node.links.setPeers([{ id: nodeId(id), address: to.links.address ?? "" }]);

/** Two nodes on random ports, both links open. */
async function pair() {
  const [one, two] = [await startNode(helloOf(1)), await startNode(helloOf(2))];
  dial(one, 2, two);
  dial(two, 1, one);
  const metTwice = (lines: readonly string[]) =>
    lines.filter((line) => line.startsWith("met")).length === 2;
  await Promise.all([one.events.until(metTwice), two.events.until(metTwice)]);
  return { one, two };
}

const bytesOf = (text: string) => new Uint8Array(Buffer.from(text));

describe("two transports over TCP", () => {
  test("deliver messages in order", async () => {
    const { one, two } = await pair();
    const count = 2_000;
    for (let i = 0; i < count; i++) {
      expect(one.links.send(nodeId(2), bytesOf(`one ${i}`))).toBe(true);
      expect(two.links.send(nodeId(1), bytesOf(`two ${i}`))).toBe(true);
    }
    await one.events.until(() => one.received.length === count);
    await two.events.until(() => two.received.length === count);
    const texts = (node: Node) => node.received.map((bytes) => Buffer.from(bytes).toString());
    expect(texts(two)).toEqual(Array.from({ length: count }, (_, i) => `one ${i}`));
    expect(texts(one)).toEqual(Array.from({ length: count }, (_, i) => `two ${i}`));
  });

  test("deliver a 5 MB message intact, followed by later messages", async () => {
    const { one, two } = await pair();
    const large = Uint8Array.from({ length: 5 * 1024 * 1024 }, (_, i) => (i * 31) ^ (i >> 8));
    expect(one.links.send(nodeId(2), large)).toBe(true);
    expect(one.links.send(nodeId(2), large)).toBe(true);
    expect(one.links.send(nodeId(2), bytesOf("after"))).toBe(true);
    await two.events.until(() => two.received.length === 3);
    expect(two.received.map((bytes) => bytes.length)).toEqual([large.length, large.length, 5]);
    expect(Bun.hash(two.received[1] ?? "")).toBe(Bun.hash(large));
  });

  test("flush queued messages before they stop", async () => {
    const { one, two } = await pair();
    const large = new Uint8Array(5 * 1024 * 1024).fill(7);
    one.links.send(nodeId(2), large);
    one.links.send(nodeId(2), bytesOf("last"));
    await one.links.stop();
    await two.events.until(() => two.received.length === 2);
    expect(two.received.map((bytes) => bytes.length)).toEqual([large.length, 4]);
    await two.events.waitFor("lost 1: closed by the peer");
  });

  test("reconnect after one of them restarts", async () => {
    const { one, two } = await pair();
    await two.links.stop();
    await one.events.waitFor("lost 2: closed by the peer");
    expect(one.links.send(nodeId(2), bytesOf("x"))).toBe(false);
    const address = two.links.address ?? "";
    const again = new PeerLinks({
      listen: address,
      network: plainTcp,
      clock: bunClock,
      seed: 3,
      limits,
    });
    const events = new EventLog();
    await again.start({
      hello: () => helloOf(2),
      validateHello: () => null,
      onHandshake: ({ nodeId }) => events.note(`met ${nodeId}`),
      onLost() {},
      onRefused() {},
      onMessage: (_, message) => events.note(Buffer.from(message).toString()),
    });
    closers.push(() => again.stop());
    await events.waitFor("met 1");
    await one.events.until(() => one.links.links()[0]?.state === "open");
    expect(one.links.send(nodeId(2), bytesOf("welcome back"))).toBe(true);
    await events.waitFor("welcome back");
  });

  test("reject a different cluster and report the reason on both sides", async () => {
    const checkHello = (mine: Hello) => (hello: Hello) =>
      hello.clusterId === mine.clusterId
        ? null
        : ({
            code: "foreign_cluster",
            detail: `cluster ${hello.clusterId}, not ${mine.clusterId}`,
          } as const);
    const ours = helloOf(1);
    const theirs = helloOf(2, { clusterId: clusterId("feed") });
    const one = await startNode(ours, checkHello(ours));
    const two = await startNode(theirs, checkHello(theirs));
    dial(one, 2, two);
    await one.events.waitFor("refused by 2: cluster c0ffee, not feed");
    await two.events.waitFor("fault: refused: cluster c0ffee, not feed");
    expect(one.links.links()).toMatchObject([
      {
        state: "backoff",
        reason: "cluster c0ffee, not feed",
        refusal: { code: "foreign_cluster" },
      },
    ]);
  });
});

/** Opens a raw stream and reports how it ended. */
function rawStream(address: string, script: (stream: ByteStream) => void) {
  const closed = Promise.withResolvers<string>();
  const handlers: StreamHandlers = {
    onOpen: () => script(stream),
    onData() {},
    onDrain() {},
    onClose: (reason) => closed.resolve(reason),
  };
  const stream = plainTcp.dial(address, handlers);
  closers.push(() => stream.terminate());
  return closed.promise;
}

describe("the peer port", () => {
  test("survives a connection that is reset before it is accepted", async () => {
    const node = await startNode(helloOf(1));
    const port = node.links.address?.split(":")[1];
    // While this process waits for the child, it accepts nothing.
    const script = `
      const socket = { data() {}, open(socket) { socket.write("x"); socket.terminate(); } };
      await Bun.connect({ hostname: "127.0.0.1", port: ${port}, socket });`;
    const dialling = Bun.spawnSync([process.execPath, "-e", script], { timeout: EVENT_MS_MAX });
    expect(dialling.exitCode).toBe(0);
    const other = await startNode(helloOf(2));
    dial(other, 1, node);
    await other.events.waitFor("met 1");
  });

  test("closes only the connection that sends garbage", async () => {
    const { one, two } = await pair();
    const random = crypto.getRandomValues(new Uint8Array(4_096));
    random[0] = 0; // Never our magic by chance.
    for (const garbage of [random, bytesOf("GET / HTTP/1.1\r\n\r\n")]) {
      const reason = await rawStream(two.links.address ?? "", (stream) => stream.write(garbage));
      expect(reason).toMatch(/connection reset|closed by the peer/);
    }
    expect(two.events.lines.filter((line) => line.startsWith("fault"))).toEqual([
      "fault: malformed frame: no magic",
      "fault: malformed frame: no magic",
    ]);
    one.links.send(nodeId(2), bytesOf("still here"));
    await two.events.waitFor("message");
    expect(one.events.lines).toEqual(["met 2", "met 2"]);
  });
});

describe("listening and dialling", () => {
  const deaf: StreamHandlers = { onOpen() {}, onData() {}, onDrain() {}, onClose() {} };
  const listen = async (address: string): Promise<StreamListener> => {
    const listener = plainTcp.listen(address, () => deaf);
    closers.push(() => listener.stop());
    return listener;
  };

  test("a port in use causes a StartupError with advice", async () => {
    const { address } = await listen("127.0.0.1:0");
    const failure = await listen(address).catch((error: unknown) => error);
    expect(failure).toBeInstanceOf(StartupError);
    expect(failure).toMatchObject({
      code: "port_in_use",
      message:
        `cannot listen on ${address}: the port is in use; ` +
        "stop the process that uses it, or choose another port",
    });
  });

  test("a malformed or non-local address causes bad_flag", async () => {
    await expect(listen("nonsense")).rejects.toMatchObject({ code: "bad_flag" });
    await expect(listen("192.0.2.1:0")).rejects.toMatchObject({ code: "bad_flag" });
  });

  test("IPv6 addresses are written in brackets", async () => {
    const { address } = await listen("[::1]:0");
    expect(address).toMatch(/^\[::1\]:\d+$/);
    const opened = Promise.withResolvers<void>();
    const stream = plainTcp.dial(address, { ...deaf, onOpen: () => opened.resolve() });
    await opened.promise;
    stream.terminate();
  });

  test("a failed dial reports its reason", async () => {
    const { address, stop } = await listen("127.0.0.1:0");
    stop();
    expect(await rawStream(address, () => {})).toBe("connection refused");
    expect(await rawStream("nonsense", () => {})).toBe("nonsense is not an address");
  });
});
