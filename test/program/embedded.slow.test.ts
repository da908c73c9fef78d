/** `balsa/server`: a real node inside this process. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startServer } from "balsa/server";
import { requestAdminReset } from "../../src/platform/admin-reset";
import { freePort } from "../cluster/harness/ports";

const folder = mkdtempSync(join(tmpdir(), "balsa-embedded-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** On a busy machine, a node warns of slow requests. */
const log = () => {};

test("serves a client, closes with a watch open, and reopens its data", async () => {
  const events = ["SIGINT", "SIGTERM", "exit", "uncaughtException", "unhandledRejection"];
  const countListeners = () => events.map((event) => process.listenerCount(event));
  const before = countListeners();
  const data = join(folder, "reopened");
  const lines: string[] = [];
  const first = await startServer({ data, log: (line) => lines.push(line) });
  const changes = first.client.watch({ key: "a", from: 1 });
  await first.client.set("a", "durable");
  expect((await changes.next()).value?.events).toMatchObject([{ value: "durable" }]);
  expect(countListeners()).toEqual(before);
  await Promise.all([first.close(), first.close()]);
  await changes.return();
  expect(lines.filter((line) => !/ slow (read|write) /.test(line))).toEqual([]);

  await using second = await startServer({ data, log });
  expect((await second.client.get("a"))?.value).toBe("durable");
});

test("a node that runs alone opens no peer port", async () => {
  const listen = spyOn(Bun, "listen");
  try {
    await using balsa = await startServer({ data: join(folder, "alone"), log });
    await balsa.client.set("a", 1);
    expect(listen).not.toHaveBeenCalled();
    const flags = ["--peer", `127.0.0.1:${freePort()}`];
    await using _ = await startServer({ data: join(folder, "member"), flags, log });
    expect(listen).toHaveBeenCalled();
  } finally {
    listen.mockRestore();
  }
});

test("another address needs protection, and a lost password is reset once", async () => {
  const data = join(folder, "reset");
  await expect(startServer({ data, api: "0.0.0.0:0" })).rejects.toThrow("--insecure");
  const startAs = (password: string) =>
    startServer({ data, log, client: { token: `admin:${password}` } });
  await expect(requestAdminReset(data, "second")).rejects.toThrow("not a node's data directory");
  await (await startAs("first")).close();
  await requestAdminReset(data, "second");
  {
    await using balsa = await startAs("second");
    expect((await fetch(`${balsa.url}/get/a`)).status).toBe(401);
    await requestAdminReset(data, "forgotten");
    await balsa.client.accounts.setPassword("admin", "third");
  }
  await using balsa = await startAs("third");
  expect((await balsa.client.accounts.list()).enabled).toBe(true);
}, 30_000);

test("a failed start reports its cause and releases the directory", async () => {
  await using running = await startServer({ data: join(folder, "running"), log });
  const data = join(folder, "retried");
  const { host } = new URL(running.url);
  const failures = [
    [{ data: join(folder, "running") }, "data_locked"],
    [{ data, api: host }, "port_in_use"],
    [{ data, flags: ["--etcd", host] }, "port_in_use"],
    [{ data, flags: ["--nonsense"] }, "bad_flag"],
    [{ data, flags: ["--name", "a"] }, "bad_flag"],
  ] as const;
  for (const [options, code] of failures) {
    await expect(startServer(options)).rejects.toMatchObject({ code });
  }
  await expect(startServer({ data: "" })).rejects.toThrow("needs a data directory");
  await expect(startServer({ data, client: { timeoutMs: -1 } })).rejects.toThrow(RangeError);
  await expect(startServer({ data, flags: "--id 1" } as never)).rejects.toThrow("an array");
  await expect(startServer({ data, log: console } as never)).rejects.toThrow("log must be a");
  await using retried = await startServer({ data, log });
  expect(await retried.client.get("a")).toBeNull();
});

test("the application exits by itself after close, and a kill loses no write", async () => {
  const run = async (ending: string) => {
    const program = `
      import { startServer } from "balsa/server";
      const data = ${JSON.stringify(join(folder, "child"))};
      const balsa = await startServer({ data, log: () => {} });
      const count = ((await balsa.client.get("count"))?.value ?? 0) + 1;
      await balsa.client.set("count", count);
      console.log(String(count));
      ${ending}`;
    const child = Bun.spawn([process.execPath, "-e", program], { cwd: import.meta.dir });
    return [await child.stdout.text(), await child.exited];
  };
  expect(await run('process.kill(process.pid, "SIGKILL")')).toEqual(["1\n", 137]);
  expect(await run("await balsa.close()")).toEqual(["2\n", 0]);
});

test("a failed disk stops the node but not the application", async () => {
  const data = join(folder, "failing");
  const failed = Promise.withResolvers<Error>();
  await using balsa = await startServer({ data, log, onFailure: failed.resolve });
  await balsa.client.set("a", 1);
  rmSync(data, { recursive: true });
  await balsa.client.snapshot({ timeoutMs: 1_000 }).catch(() => {});
  expect(await failed.promise).toMatchObject({ code: "write_failed" });
  await expect(balsa.client.get("a", { timeoutMs: 400 })).rejects.toMatchObject({
    code: "unreachable",
  });
});
