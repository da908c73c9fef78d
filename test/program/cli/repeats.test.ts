/** A command with the user's own idempotency key or job ID may repeat an earlier process. */
import { describe, expect, test } from "bun:test";
import { fakeResponse, problem } from "../../client/fake-network";
import { TestCli } from "./command-line";

const A = "http://127.0.0.1:8081";

const refusal = (status, code, more?) => () => fakeResponse(status, problem(status, code, more));
const UNDECIDED = [
  "refused",
  refusal(503, "no_leader", { retryable: true }),
  refusal(401, "unauthenticated"),
  refusal(507, "out_of_space"),
];

function run(behaviour, args: string[], options = {}) {
  const cli = new TestCli();
  cli.network.script(A, behaviour);
  return cli.run([...args, "--timeout", "1s"], {
    input: '{"then":[{"delete":"k"}]}',
    environment: { BALSA_ENDPOINTS: A },
    ...options,
  });
}

describe.each([
  "set k v",
  "delete k",
  "delete --prefix k",
  "touch k --ttl 1m",
  "increment k",
  "txn",
])("%s", (command) => {
  test("exits with 4 after an undecided failure, only with --idempotency-key", async () => {
    for (const behaviour of UNDECIDED) {
      const { code, err } = await run(behaviour, [...command.split(" "), "--idempotency-key=a-17"]);
      expect([code, err]).toEqual([4, expect.stringContaining("--idempotency-key a-17 is a safe")]);
      expect(err).not.toContain("nothing was changed");
      expect((await run(behaviour, command.split(" "))).code).toBe(1);
    }
  });
});

test("--json reports the outcome, the key and the cause", async () => {
  const { err } = await run("refused", ["increment", "k", "--idempotency-key", "a", "--json"]);
  expect(JSON.parse(err)).toMatchObject({
    code: "unreachable",
    outcome: "unknown",
    idempotency_key: "a",
  });
});

test("an interrupted repeat exits with 4", async () => {
  const args = ["increment", "k", "--idempotency-key", "a"];
  expect((await run("up", args, { signal: AbortSignal.abort() })).code).toBe(4);
});

test.each([
  [["set", "k", "v", "--if-revision", "7"], 1],
  [["set", "k", "v", "--if-revision", "7", "--conflict-code", "5"], 5],
  [["set", "", "v"], 2],
  [["set", "k", "v".repeat(2_000_000)], 2],
  [["set", "k", "v", "--lease", "7"], 3],
  [["delete", "k"], 3],
])("a decided failure keeps its exit code (%#)", async (args, code) => {
  expect((await run("up", [...args, "--idempotency-key", "a"])).code).toBe(code);
});

test("queue add exits with 4 after an undecided failure, only with --id", async () => {
  for (const behaviour of UNDECIDED) {
    const { code, err } = await run(behaviour, ["queue", "add", "mail", "v", "--id", "ann"]);
    expect([code, err]).toEqual([4, expect.stringContaining("repeat the command with --id ann")]);
    expect(err).not.toMatch(/nothing was changed|--idempotency-key/);
    expect((await run(behaviour, ["queue", "add", "mail", "v"])).code).toBe(1);
  }
});
