/** The slow cases of `bytes.test.ts`. */
import { expect, test } from "bun:test";
import { join } from "node:path";

test.each([
  ["Buffer", ""],
  ["only atob and btoa", "delete globalThis.Buffer;"],
])("on Node with %s, the client reads a large binary value", async (_, prelude) => {
  const entrypoints = [join(import.meta.dir, "../../src/client/index.ts")];
  const [client] = (await Bun.build({ entrypoints, target: "browser", format: "cjs" })).outputs;
  const program = `
    const bytes = new Uint8Array(4_000_001).map((_, at) => at % 251).subarray(1);
    const text = Buffer.from(bytes).toString("base64");
    const item = { key: "a", create_revision: 1, mod_revision: 1, version: 1 };
    const result = { item: { ...item, value: text, encoding: "base64" } };
    const commit = { revision: 1, term: 1, index: 1 };
    const reply = Response.json({ succeeded: true, results: [result], ...commit });
    const NodeBuffer = Buffer;
    ${prelude}
    { ${await client.text()} }
    globalThis.Buffer = NodeBuffer;
    let isSent = false;
    const fetch = async (_, { body }) => {
      isSent ||= body.includes(text);
      return reply;
    };
    module.exports
      .createClient({ endpoints: ["http://a:1"], timeoutMs: 60000, surroundings: { fetch } })
      .txn({ then: [{ set: "a", value: bytes }, { get: "a" }] })
      .then(({ results: [{ item: { value } }] }) => {
        console.log(isSent, value.constructor.name, Buffer.compare(value, bytes));
      });`;
  const { stdout, stderr } = Bun.spawnSync(["node", "-"], { stdin: Buffer.from(program) });
  expect(`${stdout}${stderr}`).toBe("true Uint8Array 0\n");
});
