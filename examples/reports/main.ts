/** Serves the application with a node of its own, or with the cluster in `BALSA_ENDPOINTS`. */
import { createClient } from "balsa";
import { startServer } from "balsa/server";
import { createApp } from "./app.js";

const balsa = process.env.BALSA_ENDPOINTS ? null : await startServer({ data: "data/reports" });
const client = balsa?.client ?? createClient();
const app = await createApp(client, async (topic) => `Everything about ${topic}.`);
const server = Bun.serve({
  hostname: "127.0.0.1",
  port: process.env.PORT ?? 3000,
  fetch: app.fetch,
});
console.log(`application: ${server.url.origin}, Balsa: ${client.endpoints.join()}`);

async function stop(): Promise<void> {
  await server.stop();
  await app.close();
  await balsa?.close();
}
process.once("SIGINT", stop);
process.once("SIGTERM", stop);
