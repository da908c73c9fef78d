import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:tls";
import { serve } from "../../api/rest/test-server";
import { credentialsOf } from "../../support/certificates";

const host = "127.0.0.1";

test("a connection closes when its certificate expires, and others stay open", async () => {
  const credentials = credentialsOf({ name: "node-1", hosts: [host] });
  const { server } = serve(host, {
    certificate: { credentials, onRenewed() {} },
    acceptsPlain: false,
  });
  const port = Number(server.address.split(":")[1]);
  async function watchWith(wanted: object) {
    const socket = connect({ host, port, ...credentialsOf({ name: "app", ...wanted }) });
    socket.on("error", () => {}).write("GET /v1/watch?key=a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    expect(`${await once(socket, "data")}`).toStartWith("HTTP/1.1 200");
    return socket;
  }
  const lasting = await watchWith({});
  // A certificate has whole seconds.
  const notAfter = new Date((Math.ceil(Date.now() / 1000) + 2) * 1000);
  const expiring = await watchWith({ notAfter });
  await new Promise((resolve) => expiring.resume().on("close", resolve));
  expect(Date.now()).toBeGreaterThanOrEqual(notAfter.getTime() - 50);
  expect(lasting.destroyed).toBe(false);
  lasting.destroy();
}, 20_000);
