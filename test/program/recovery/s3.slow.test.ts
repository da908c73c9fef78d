/** The slow cases of `s3.test.ts`. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { verifyBackup } from "../../../src/program/recovery/backups";
import { projectRoot } from "../../architecture/source";
import { credentialsOf } from "../../support/certificates";
import { runProgram } from "../../support/run-program";
import {
  BACKUP,
  backupAt,
  failure,
  LATEST,
  listing,
  serve,
  stalled,
  stopServers,
} from "./s3-setup";

afterAll(stopServers);

test("a private CA is trusted in the way that the error advises", async () => {
  const { ca, cert, key } = credentialsOf({ hosts: ["127.0.0.1"] });
  const name = "p/balsa-aa-01-000001-20260301T000000Z-r8-i9.backup";
  const { open, variables } = serve(() => listing([name]), { cert, key });
  await expect(open().list("")).rejects.toThrow("set NODE_EXTRA_CA_CERTS");
  const folder = mkdtempSync(join(tmpdir(), "balsa-ca-"));
  try {
    const env = { ...variables, NODE_EXTRA_CA_CERTS: join(folder, "ca.crt") };
    writeFileSync(env.NODE_EXTRA_CA_CERTS, ca);
    const command = [process.execPath, "src/balsa.ts", "backup", "list", "s3://b/p"];
    expect((await runProgram(command, { cwd: projectRoot, env })).stdout).toContain(name);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("a listing that is cut off at any byte is repeated, and never selects a backup", async () => {
  const whole = await listing([`p/${backupAt(1)}`, LATEST]).text();
  const cutAt = (length: number) => new Response(whole.slice(0, length));
  const lengths = Array.from({ length: whole.length }, (_, length) => length);
  const { variables } = serve((_, { pathname, searchParams }) =>
    searchParams.has("list-type")
      ? cutAt(Number(pathname.split("/")[1]))
      : failure("NoSuchKey", 404),
  );
  const errors = await Promise.all(
    lengths.map((length) => verifyBackup(`s3://${length}/p`, variables, () => {}).catch(String)),
  );
  for (const error of errors) expect(error).toMatch(/cannot be listed.*(cut off|HTTP 200)/);

  const responses = [cutAt(whole.indexOf(LATEST))];
  const { open } = serve(() => responses.shift() ?? new Response(whole));
  expect(await open().list("")).toHaveLength(2);
});

test.concurrent.each([
  ["verify", "before the headers", () => new Promise<Response>(() => {})],
  ["verify", "in a download", () => stalled("BALSA")],
  ["verify", "in an error", () => stalled("<Error>", 403)],
  ["list", "in a listing", () => stalled("<ListBucketResult>")],
])("backup %s fails after --timeout if the server stalls %s", async (action, _, respond) => {
  const { variables: env } = serve(respond);
  const args = ["src/balsa.ts", "backup", action, "s3://b/p", "--timeout", "200ms"];
  const child = Bun.spawn([process.execPath, ...args], { cwd: projectRoot, env, stderr: "pipe" });
  expect(await child.stderr.text()).toMatch(/Timeout: .* has not responded for 200 ms/);
  expect(await child.exited).toBe(1);
});

test.concurrent("a download may take longer than its timeout while it makes progress", async () => {
  const [stallMs, pieces] = [1000, 60];
  const { variables } = serve(() => {
    async function* trickle() {
      const size = Math.floor(BACKUP.length / pieces);
      for (let at = 0; at < BACKUP.length; at += size) {
        yield BACKUP.slice(at, at + size);
        await Bun.sleep((1.2 * stallMs) / pieces);
      }
    }
    return new Response(trickle());
  });
  const verified = await verifyBackup("s3://b/x", variables, () => {}, { stallMs });
  expect(verified.bytes).toBe(BACKUP.length);
});
