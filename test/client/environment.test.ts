/** The defaults of `createClient`. No test here sends a request to a real address. */
import { afterEach, expect, test } from "bun:test";
import { createClient } from "../../src/client";
import { FakeNetwork } from "./fake-network";

const { BALSA_ENDPOINTS = "", BALSA_TOKEN = "" } = process.env;
const setEnvironment = (values: Record<string, string>) => {
  for (const [name, value] of Object.entries(values)) {
    if (value === "") delete process.env[name];
    else process.env[name] = value;
  }
};
afterEach(() => setEnvironment({ BALSA_ENDPOINTS, BALSA_TOKEN }));

test("defaults to the local cluster", () => {
  setEnvironment({ BALSA_ENDPOINTS: "" });
  expect(createClient().endpoints).toEqual([1, 2, 3].map((id) => `http://127.0.0.1:808${id}`));
  expect(() => createClient({ endpoints: undefined })).toThrow(TypeError);
});

test("sends the environment's token only to the environment's endpoints", async () => {
  setEnvironment({ BALSA_ENDPOINTS: "a:1, b:2", BALSA_TOKEN: "secret" });
  const { headersSent, surroundings } = new FakeNetwork();
  const client = createClient({ surroundings });
  expect(client.endpoints).toEqual(["https://a:1", "https://b:2"]);
  await client.get("k");
  await createClient({ endpoints: ["c:3"], surroundings }).get("k");
  expect(headersSent.map(({ authorization }) => authorization)).toEqual([
    "Bearer secret",
    undefined,
  ]);
});

test.each([
  ["a:1,b:2,", '"" is not an endpoint such as 127.0.0.1:8081'],
  ["http://me:se,cret@a:1", "an endpoint must not contain credentials: use BALSA_TOKEN"],
])("names the variable when it rejects %s", (text, detail) => {
  setEnvironment({ BALSA_ENDPOINTS: text });
  expect(() => createClient()).toThrow(new TypeError(`BALSA_ENDPOINTS: ${detail}`));
});
