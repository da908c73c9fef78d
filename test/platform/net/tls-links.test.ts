/** Tests which peer certificates are accepted, on real sockets. */
import { afterEach, describe, expect, test } from "bun:test";
import { PeerLinks } from "../../../src/actors/links/peer-links";
import type { Credentials } from "../../../src/base/certificates";
import { nodeId } from "../../../src/model/types";
import { bunClock } from "../../../src/platform/clock";
import { tcpNetwork } from "../../../src/platform/net/tcp";
import { helloOf } from "../../codec/hello-fixture";
import { credentialsOf, PAST, theirs } from "../../support/certificates";
import { until } from "../../support/until";

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

/** A node that records the events of its links. */
async function startNode(id: number, credentials: Credentials | null, acceptsPlain = false) {
  const events: string[] = [];
  const waiting = new Set<() => void>();
  const note = (line: string) => {
    events.push(line);
    for (const check of waiting) check();
  };
  const network = tcpNetwork(credentials && { credentials }, { acceptsPlain });
  const links = new PeerLinks({ listen: "127.0.0.1:0", network, clock: bunClock, seed: id });
  await links.start({
    hello: () => helloOf(id),
    validateHello: () => null,
    onHandshake: ({ nodeId }) => note(`met ${nodeId}`),
    onLost: () => {},
    onRefused: (peer, { detail }) => note(`refused by ${peer}: ${detail}`),
    onMessage: (_, message) => note(`heard ${message.length} bytes`),
    onFault: (_, reason) => note(reason),
  });
  closers.push(() => links.stop());
  return {
    links,
    events,
    dial: (peer: number, { links: { address } }: { readonly links: PeerLinks }) =>
      links.setPeers([{ id: nodeId(peer), address: address ?? "" }]),
    /** Resolves once a line contains `text`. */
    until: (text: string) =>
      new Promise<void>((resolve) => {
        const check = () => {
          if (!events.some((line) => line.includes(text))) return;
          waiting.delete(check);
          resolve();
        };
        waiting.add(check);
        check();
      }),
  };
}

describe("a node with certificates", () => {
  test("connects to a peer whose certificate has its node name", async () => {
    const one = await startNode(1, credentialsOf({ name: "node-1" }));
    const two = await startNode(2, credentialsOf({ hosts: ["node-2", "elsewhere"] }));
    two.dial(1, one);
    await Promise.all([one.until("met 2"), two.until("met 1")]);
    expect(two.links.send(nodeId(1), new Uint8Array(1_000_000))).toBe(true);
    await one.until("heard 1000000 bytes");
  });

  test("connects to a peer whose certificate names the host of its peer address", async () => {
    const one = await startNode(1, credentialsOf({ hosts: ["127.0.0.1"] }));
    const two = await startNode(2, credentialsOf({ hosts: ["127.0.0.1"] }));
    one.dial(2, two);
    two.dial(1, one);
    await Promise.all([one.until("met 2"), two.until("met 1")]);
  });

  const refused: readonly (readonly [who: string, shown: Credentials | null, reason: string])[] = [
    ["without TLS", null, "connected without TLS"],
    ["of another authority", credentialsOf({ name: "node-2", authority: theirs }), "untrusted CA"],
    [
      "whose certificate has expired",
      credentialsOf({ name: "node-2", notAfter: PAST }),
      "its certificate has expired",
    ],
    [
      "with the certificate of another node",
      credentialsOf({ name: "node-3" }),
      "node 2 presented the certificate of node-3",
    ],
    ["with the certificate of a client", credentialsOf({ name: "app" }), "names neither node-2"],
  ];
  test.each(refused)("rejects a peer %s, and says why", async (_, shown, reason) => {
    const one = await startNode(1, credentialsOf({ name: "node-1" }));
    const two = await startNode(2, shown);
    two.dial(1, one);
    await one.until(reason);
    expect(one.events.filter((line) => /^(met|heard)/.test(line))).toEqual([]);
    expect(one.links.links()).toEqual([]);
  });

  test("reports a repeatedly rejected peer only once", async () => {
    const one = await startNode(1, credentialsOf({ name: "node-1" }));
    const two = await startNode(2, credentialsOf({ name: "node-2", authority: theirs }));
    two.dial(1, one);
    await one.until("untrusted CA");
    // Each of its attempts fails eventually, but the other side reports no further rejection.
    for (let tries = 0; tries < 3; tries++) {
      two.links.setPeers([]);
      two.dial(1, one);
      await until(() => two.links.links()[0]?.reason != null);
    }
    expect(one.events).toHaveLength(1);
  });

  test("suggests a certificate problem if a peer disconnects after the handshake", async () => {
    const one = await startNode(1, credentialsOf({ name: "node-1" }));
    const two = await startNode(2, credentialsOf({ name: "node-2", notAfter: PAST }));
    two.dial(1, one);
    const reason = "it may not accept this node's certificate";
    await until(() => two.links.links()[0]?.reason?.includes(reason));
  });

  test("rejects a peer without a certificate, and says why", async () => {
    const one = await startNode(1, credentialsOf({ name: "node-1" }));
    const [hostname = "", port] = (one.links.address ?? "").split(":");
    const tls = { rejectUnauthorized: false };
    const closed = Promise.withResolvers<void>();
    const socket = { data() {}, close: () => closed.resolve() };
    await Bun.connect({ hostname, port: Number(port), tls, socket });
    await Promise.all([one.until("it presented no certificate"), closed.promise]);
  });

  test.each([
    ["interrupted", [22, 3, 1, 0, 200, 1], "the connection closed during the TLS handshake"],
    ["malformed", [22, 3, 1, 0, 4, 1, 0, 0, 0], "handshake failed (CLIENTHELLO_PARSE_FAILED)"],
  ])("does not blame the certificate if a handshake is %s", async (_, bytes, reason) => {
    const one = await startNode(1, credentialsOf({ name: "node-1" }));
    const [hostname = "", port] = (one.links.address ?? "").split(":");
    const socket = await Bun.connect({ hostname, port: Number(port), socket: { data() {} } });
    socket.end(Uint8Array.from(bytes));
    await until(() => one.events.length > 0);
    expect(one.events).toEqual([expect.stringContaining(reason)]);
  });

  test("reports that a dialed peer interrupted the handshake", async () => {
    const one = await startNode(1, credentialsOf({ name: "node-1" }));
    const socket = { data: (accepted: Bun.Socket) => void accepted.end() };
    const peer = Bun.listen({ hostname: "127.0.0.1", port: 0, socket });
    closers.push(() => peer.stop(true));
    one.links.setPeers([{ id: nodeId(2), address: `127.0.0.1:${peer.port}` }]);
    await until(() => one.links.links()[0]?.reason?.includes("closed during the TLS handshake"));
  });

  test("sends nothing to a peer with the certificate of another node", async () => {
    const one = await startNode(1, credentialsOf({ name: "node-1" }));
    const two = await startNode(2, credentialsOf({ name: "node-3" }));
    one.dial(2, two);
    await one.until("node 2 presented the certificate of node-3");
    expect(one.links.send(nodeId(2), new Uint8Array(1))).toBe(false);
    expect(two.events.filter((line) => line.startsWith("heard"))).toEqual([]);
  });

  // The names also differ from the address, which must not hide the more serious error.
  const invalidCertificates: readonly (readonly [
    who: string,
    shown: Credentials,
    reason: string,
  ])[] = [
    ["of another authority", credentialsOf({ name: "node-2", authority: theirs }), "untrusted CA"],
    ["that has expired", credentialsOf({ name: "node-2", notAfter: PAST }), "has expired"],
    ["for clients alone", credentialsOf({ name: "node-2", isServer: false }), "usage serverAuth"],
  ];
  test.each(invalidCertificates)(
    "sends no handshake to a peer with a certificate %s",
    async (_, shown, reason) => {
      const one = await startNode(1, credentialsOf({ name: "node-1" }));
      const two = await startNode(2, shown);
      one.dial(2, two);
      await until(() => one.links.links()[0]?.reason?.includes(reason));
      expect(two.events.filter((line) => line.startsWith("met"))).toEqual([]);
    },
  );
});

test("a node that is migrating to TLS connects to both TLS and plaintext peers", async () => {
  const moving = await startNode(1, credentialsOf({ name: "node-1" }), true);
  const plain = await startNode(2, null);
  const secured = await startNode(3, credentialsOf({ name: "node-3" }));
  plain.dial(1, moving);
  secured.dial(1, moving);
  await Promise.all([moving.until("met 2"), moving.until("met 3")]);
  moving.dial(2, plain);
  await plain.until("met 1");
  moving.dial(3, secured);
  await secured.until("met 1");
  expect(secured.events.filter((line) => !line.startsWith("met"))).toEqual([]);
});
