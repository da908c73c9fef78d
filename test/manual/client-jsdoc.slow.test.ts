/** Runs the examples in the client's JSDoc, and checks that every call has one. */
import { beforeEach, describe, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { z } from "zod";
import { asStored, type Client, createClient } from "../../src/client";
import { testApi } from "../api/rest/test-api";
import { readPage } from "../support/markdown";
import { runCode, serveEachTest } from "./example-runner";

const served = serveEachTest();
let client: Client;
beforeEach(() => {
  ({ client } = served);
});

/** Returns the documented declarations of a client source file, each with its `@example` code. */
function readDeclarations(file: string) {
  const comments = readPage(`src/client/${file}`).matchAll(/\/\*\*(.*?)\*\/\n\s*(?=([^\n]*))/gs);
  return [...comments].map(([, comment, line]) => ({
    name: `${file}: ${/(\w+)(?:[(<]| =)/.exec(line)?.[1]}`,
    isPublicCall: /^(async )?\w+[(<]/.test(line) && !comment.includes("@internal"),
    code: comment.split("@example")[1]?.replace(/^ *\* ?/gm, ""),
  }));
}

/** Serves a three-node cluster, optionally with node 4 as a learner that has caught up. */
async function startCluster(hasLearner: boolean) {
  const started = testApi({ nodes: 3 });
  served.api = started.api;
  if (!hasLearner) return;
  started.node.cluster.addNode().boot();
  await client.members.add(4, "node-4:9080", { learner: true, wait: true });
  started.node.run(3000);
}

describe("the client's JSDoc", () => {
  const files = readdirSync(`${import.meta.dir}/../../src/client`, { recursive: true })
    .filter((file) => file.endsWith(".ts") && !file.startsWith("drivers/"))
    .toSorted();
  const examples = files.flatMap(readDeclarations).filter(({ code }) => code !== undefined);

  test("has an example for every call of the client and its sub-APIs", () => {
    const apis = [
      "client.ts",
      "namespace.ts",
      "admin/accounts.ts",
      "admin/inspection.ts",
      "coordination/leases.ts",
      "admin/members.ts",
    ];
    const calls = apis.flatMap(readDeclarations).filter(({ isPublicCall }) => isPublicCall);
    expect(calls.map(({ name }) => name)).toContain("admin/members.ts: remove");
    expect(calls.filter(({ code }) => code === undefined)).toEqual([]);
  });

  test.each(examples)("has a working example in $name", async ({ code }) => {
    if (/members|transferLeadership/.test(code)) await startCluster(code.includes("promote"));
    await client.set("config/theme", "light");
    await client.set("users/1", "alice");
    await client.accounts.add({ name: "worker" });
    // Most `for await` loops never finish, so they stop at their first output.
    const isLoop = code.includes("for await");
    const log = () => {
      if (isLoop) throw "stopped";
    };
    const scope = { asStored, createClient, z, console: { log }, Bun: { write: () => {} } };
    const outcome = await runCode(client, `${code}\nreturn "finished";`, scope).catch(
      (error) => error,
    );
    expect(outcome).toBe(isLoop ? "stopped" : "finished");
  });
});
