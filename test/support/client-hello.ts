import { once } from "node:events";
import { createServer } from "node:net";
import { connect } from "node:tls";

/** Records the first message of a TLS handshake. Sending it again costs a client no CPU time. */
export async function recordClientHello(): Promise<Buffer> {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = connect(server.address().port, "127.0.0.1").on("error", () => {});
  const [accepted] = await once(server, "connection");
  const [hello] = await once(accepted, "data");
  accepted.destroy();
  client.destroy();
  server.close();
  return hello;
}
