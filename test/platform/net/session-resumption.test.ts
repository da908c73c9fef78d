/** A resumed TLS session skips verification, so a port that asks for certificates resumes none. */
import { expect, test } from "bun:test";
import { connect, type SecureVersion, type TLSSocket } from "node:tls";
import { PeerLinks } from "../../../src/actors/links/peer-links";
import type { Credentials } from "../../../src/base/certificates";
import { bunClock } from "../../../src/platform/clock";
import { tcpNetwork } from "../../../src/platform/net/tcp";
import { REQUEST_CERTIFICATE } from "../../../src/platform/net/tls";
import { serve } from "../../api/rest/test-server";
import { replace } from "../../checker/mutants/mutant";
import { helloOf } from "../../codec/hello-fixture";
import { credentialsOf } from "../../support/certificates";

const HOST = "127.0.0.1";
const credentials = credentialsOf({ name: "node-1", hosts: [HOST] });
/** The API responds to this and closes. The peer port closes, because it is not a valid frame. */
const REQUEST = "GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

function open(address: string, maxVersion: SecureVersion, session?: Buffer): Promise<TLSSocket> {
  const port = Number(address.split(":")[1]);
  return new Promise((resolve, reject) => {
    const options = { host: HOST, port, ...credentials, maxVersion, session };
    const socket = connect(options, () => resolve(socket)).on("error", reject);
  });
}

/** Sends a request on a new connection, and returns the session that the server has offered. */
async function fetchSession(address: string, version: SecureVersion): Promise<Buffer | undefined> {
  const socket = await open(address, version);
  let session = socket.getSession();
  socket.on("session", (next) => {
    session = next;
  });
  socket.resume().write(REQUEST);
  await new Promise((resolve) => socket.on("close", resolve));
  return session;
}

async function resumes(address: string, version: SecureVersion): Promise<boolean> {
  // Bun discards the keys of its tickets with the last connection.
  const idle = await open(address, version);
  const socket = await open(address, version, await fetchSession(address, version));
  const isResumed = socket.isSessionReused();
  for (const one of [idle, socket]) one.destroy();
  return isResumed;
}

const serveApi = (shown: Credentials): string =>
  serve(HOST, { certificate: { credentials: shown, onRenewed() {} }, acceptsPlain: false }).server
    .address;

/** With TLS 1.3, a ticket would be sent only after a valid hello, so this uses TLS 1.2. */
async function peerPortResumes(): Promise<boolean> {
  const network = tcpNetwork({ credentials }, { acceptsPlain: false });
  const links = new PeerLinks({ listen: `${HOST}:0`, network, clock: bunClock, seed: 1 });
  await links.start({ hello: () => helloOf(1), onFault() {} });
  return resumes(links.address, "TLSv1.2").finally(() => links.stop());
}

const VERSIONS = ["TLSv1.2", "TLSv1.3"] as const;

test.each(VERSIONS)("with %s, only a port without client certificates resumes", async (version) => {
  const { cert, key } = credentials;
  expect(await resumes(serveApi({ cert, key }), version)).toBe(true);
  expect(await resumes(serveApi(credentials), version)).toBe(false);
});

test("the peer port resumes no session", async () => {
  expect(await peerPortResumes()).toBe(false);
});

test("these tests detect the mutant that issues tickets", async () => {
  const restore = replace(REQUEST_CERTIFICATE, "secureOptions", () => 0);
  try {
    for (const version of VERSIONS)
      expect(await resumes(serveApi(credentials), version)).toBe(true);
    expect(await peerPortResumes()).toBe(true);
  } finally {
    restore();
  }
});
