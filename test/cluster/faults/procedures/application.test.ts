/** The application passes beside most procedures, so this shows that each of its parts can fail. */
import { expect } from "bun:test";
import { Application } from "./application";
import { apiOf, procedure, SERVE, secure, start } from "./named-cluster";

procedure("each part of the application reports a change to its keys", async (operator) => {
  await secure(operator);
  start(operator, "a", "", SERVE.replace(/,b=\S+/, ""));
  const client = operator.client(apiOf("a"));
  await using application = await Application.start(client);
  await client.increment("app/counter");
  await client.set("app/sessions/1", "user", { ttlMs: 600_000 });
  await client.queue("app/jobs").cancel("job-3");
  await client.set("app/flags/version", 0);
  await client.delete("app/instances/web");
  await client.lock("app/total-lock", () => client.increment("app/total"));

  const report = await application.verify().catch((error) => error.message);
  for (const part of ["counter", "sessions", "queue", "mirror", "registration", "lock"]) {
    expect(report).toContain(`${part}: `);
  }
});
