/** A malformed or incomplete body gets a sentence and an example. */
import { expect, test } from "bun:test";
import { testApi } from "../test-api";

const { send } = testApi();
const post = async (path: string, body: string) => (await send("POST", path, { body })).json();
const exampleIn = ({ detail }) => detail.split("; an example of a body is ")[1];

test.each(["{key:a,value:b}", `'{"key":"a"}'`, "'{key:a}'", '{\\"key\\":1}'])(
  "%s points to the shell, and the example works",
  async (body) => {
    const problem = await post("/set", body);
    expect(problem.detail).toContain("if a shell has changed the quotes");
    expect(await post("/set", exampleIn(problem))).toHaveProperty("revision");
  },
);

test("another syntax error does not blame the shell", async () => {
  expect((await post("/set", '{"key":"a",}')).detail).toMatch(/found '}'; an example of a body/);
});

test("a route that Elysia validates names the missing field", async () => {
  const problem = await post("/v1/leases", "{}");
  expect(problem.detail).toStartWith('body: the required field "ttl" is missing; an example');
  expect(await post("/v1/leases", exampleIn(problem))).toHaveProperty("lease");
});

test("a key with slashes in the path does not hide the example", async () => {
  const response = await send("PUT", "/v1/elections/a/b", { body: "{token:1}" });
  expect(exampleIn(response.json())).toBe('{"token":1207,"value":"worker-1"}');
});

test("an unquoted word after intact quotes does not blame the shell", async () => {
  expect((await post("/set", '{"key":"a",value:1}')).detail).not.toContain("shell");
});

test("a field's name cannot imitate another error", async () => {
  const body = JSON.stringify({ key: "a", value: 1, 'the required field "b" is missing': 1 });
  expect((await post("/set", body)).detail).toEndWith("unexpected property");
});
