/** Tests of the behavior that all commands share: options, endpoints, errors and exit codes. */
import { describe, expect, test } from "bun:test";
import { fakeResponse, problem } from "../../client/fake-network";
import { TestCli } from "./command-line";

const [A, B, C] = [1, 2, 3].map((at) => `http://127.0.0.1:808${at}`) as [string, string, string];

describe("endpoints", () => {
  const requestsFor = async (args: readonly string[], environment: Record<string, string> = {}) => {
    const cli = new TestCli();
    for (const endpoint of [A, B, C]) cli.network.script(endpoint, "refused");
    await cli.run(["get", "name", ...args], { environment });
    return cli.network.requests[0]?.split(" ")[0] ?? null;
  };

  test("come from the defaults, the environment or the command line", async () => {
    expect(await requestsFor([])).toBe(A);
    expect(await requestsFor([], { BALSA_ENDPOINTS: "kv.example:80,other:1" })).toBe(
      "http://kv.example",
    );
    expect(await requestsFor([], { BALSA_ENDPOINTS: "" })).toBe(A);
    const environment = { BALSA_ENDPOINTS: "kv.example:80" };
    expect(await requestsFor(["--endpoints", "http://host:7"], environment)).toBe("http://host:7");
  });

  test("the defaults are not used while a variable has no effect", async () => {
    const ignoredSettings = ["there is no setting BALSA_ENDPOINT"];
    const run = async (args: readonly string[], environment: Record<string, string> = {}) => {
      const cli = new TestCli();
      const { code, err } = await cli.run(["set", "k", "v", ...args], {
        environment,
        ignoredSettings,
      });
      return [code, err, cli.network.requests.length > 0];
    };
    const refused = [2, expect.stringContaining(ignoredSettings[0]), false];
    expect(await run([])).toEqual(refused);
    expect(await run(["--json"])).toEqual(refused);
    expect(await run(["--endpoints", A])).toEqual([0, "", true]);
    expect(await run([], { BALSA_ENDPOINTS: A })).toEqual([0, "", true]);
  });

  test("can be given before the command", async () => {
    const cli = new TestCli();
    await cli.run(["--endpoints", "host:7", "--json", "get", "name"]);
    expect(cli.network.requests[0]).toStartWith("http://host:7 ");
  });

  test("fail over when one does not respond", async () => {
    const cli = new TestCli();
    cli.network.script(A, "refused");
    cli.network.script(B, "frozen");
    expect((await cli.run(["set", "name", "x"])).code).toBe(0);
    expect(cli.network.requests.map((line) => line.split(" ")[0])).toEqual([A, B, C, C]);
  });
});

describe("exit codes", () => {
  /** Makes every endpoint return this response. */
  const answered = async (args: readonly string[], status: number, code: string, more = {}) => {
    const cli = new TestCli();
    const answer = () => fakeResponse(status, problem(status, code, more));
    for (const endpoint of [A, B, C]) cli.network.script(endpoint, answer);
    return cli.run([...args, "--timeout", "1s"]);
  };

  test("1 for a failure, with a message", async () => {
    expect(await answered(["set", "a", "b"], 503, "no_leader", { retryable: true })).toMatchObject({
      code: 1,
      out: "",
      err: expect.stringMatching(
        /^balsa: it is no_leader \(reported by \S+\); nothing was changed$/,
      ),
    });
    expect(await answered(["status"], 503, "no_leader")).toMatchObject({ code: 1 });
  });

  test("1 for a node that is stopping, with its address", async () => {
    const fields = { detail: "this node is shutting down" };
    expect(
      await answered(["get", "a", "--endpoints", B], 503, "shutting_down", fields),
    ).toMatchObject({
      code: 1,
      err: `balsa: this node is shutting down (reported by ${B})`,
    });
  });

  test("4 for an unknown write outcome, with retry instructions", async () => {
    const cli = new TestCli();
    for (const endpoint of [A, B, C]) cli.network.script(endpoint, "answer lost");
    const lost = await cli.run(["set", "a", "b", "--as", "text", "--timeout", "1s"]);
    expect(lost.code).toBe(4);
    expect(lost.err).toEndWith(
      "whether it was applied is unknown: the same command with --idempotency-key key-1 is a " +
        "safe retry that applies it at most once",
    );
    const change = await cli.run(["members", "remove", "3", "--timeout", "1s"]);
    expect(change.code).toBe(4);
    expect(change.err).toEndWith("; the outcome is unknown");
  });

  test("2 for invalid usage, without sending a request", async () => {
    const wrong: readonly (readonly [args: readonly string[], expected: string])[] = [
      [[], "Usage: balsa"],
      [["nope"], "unknown command 'nope'"],
      [["get"], "missing required argument 'key'"],
      [["get", "a", "b"], "too many arguments"],
      [["get", "a", "--nope"], "unknown option '--nope'"],
      [["set", "a", "b", "--as", "xml"], "balsa: --as xml: it must be one of text, json, bytes"],
      [
        ["set", "a", "b", "--if-revision", "-1"],
        "--if-revision -1: it is not an integer of at least 0",
      ],
      [["transfer", "0"], "balsa: node 0: it is not an integer of at least 1\n"],
      [["members", "add", "x", "h:1"], "balsa: id x: it is not an integer of at least 1"],
      [["status", "--timeout", "5"], "--timeout 5: it is not a duration such as 500ms, 5s, 2m"],
      [["status", "--timeout", "6m"], "a timeout must be from 1 to 300000 ms"],
      [["status", "--watch", "x"], "--watch x: it is not a duration"],
      [["get", "a", "--endpoints", "a:1,,b:2"], 'balsa: --endpoints a:1,,b:2: "" is not host:port'],
      [["completion", "tcsh"], "balsa: shell tcsh: it must be one of zsh, bash, fish"],
    ];
    for (const [args, expected] of wrong) {
      const cli = new TestCli();
      const { code, err, out } = await cli.run(args);
      expect({ args, code, out }).toEqual({ args, code: 2, out: "" });
      expect(err).toContain(expected);
      expect(cli.network.requests).toEqual([]);
    }
    const environment = { BALSA_ENDPOINTS: "a b" };
    expect(await new TestCli().run(["status"], { environment })).toMatchObject({
      code: 2,
      err: 'balsa: BALSA_ENDPOINTS: "a b" is not host:port',
    });
  });

  test("2 when the node rejects the request as invalid", async () => {
    const refused = await answered(["log", "--limit", "5000"], 400, "invalid_request");
    expect(refused).toMatchObject({ code: 2, out: "" });
    expect(await new TestCli().run(["get", "."])).toMatchObject({ code: 2, out: "" });
  });

  test("1 when no node is reachable, after a second or --timeout", async () => {
    const badGateway = () => new Response("<title>502 Bad Gateway</title>", { status: 502 });
    for (const behaviour of ["refused", badGateway] as const) {
      const cli = new TestCli();
      for (const endpoint of [A, B, C]) cli.network.script(endpoint, behaviour);
      expect((await cli.run(["get", "name"])).code).toBe(1);
      expect(cli.network.now).toBeLessThan(1_000);
      expect(cli.network.requests.length).toBeGreaterThan(3);
      const startedAtMs = cli.network.now;
      await cli.run(["get", "name", "--timeout", "5s"]);
      expect(cli.network.now - startedAtMs).toBeGreaterThan(4_000);
    }
  });

  test("Ctrl-C reports the outcome of the write", async () => {
    const aborter = new AbortController();
    aborter.abort();
    const { signal } = aborter;
    expect(await new TestCli().run(["set", "a", "b"], { signal })).toMatchObject({
      code: 1,
      err: "balsa: the caller aborted the call",
    });
  });
});

describe("JSON", () => {
  test("every command prints valid JSON for results and errors", async () => {
    const cli = new TestCli({ nodes: 3 });
    const commands = [
      ["set", "name", "balsa"],
      ["get", "name"],
      ["list"],
      ["status"],
      ["log"],
      ["members"],
      ["transfer"],
      ["snapshot"],
      ["delete", "name"],
    ];
    for (const command of commands) {
      const { code, out } = await cli.json(command);
      expect({ command, code }).toEqual({ command, code: 0 });
      expect(out).toBeObject();
    }
    for (const endpoint of [A, B, C]) cli.network.script(endpoint, "refused");
    for (const command of commands) {
      const failed = await cli.json([...command, "--timeout", "100ms"]);
      expect(failed).toMatchObject({ code: 1, err: { code: "unreachable", retryable: true } });
    }
  });
});

describe("errors in JSON", () => {
  test("use both the API's and the client's field names", async () => {
    const cli = new TestCli();
    const lock = ["set", "lock", "mine", "--if-revision", "0"];
    await cli.run(lock);
    expect((await cli.json(lock)).err).toMatchObject({
      code: "precondition_failed",
      outcome: "not_applied",
      current_revision: 1,
      currentRevision: 1,
      idempotency_key: "key-2",
      idempotencyKey: "key-2",
    });
  });

  test("include usage errors", async () => {
    const wrong: readonly (readonly [args: readonly string[], detail: string])[] = [
      [[], "a command is missing; --help lists them"],
      [["get"], "missing required argument 'key'"],
      [["get", "a", "--nope"], "unknown option '--nope'"],
      [["nope"], "unknown command 'nope'"],
      [["--timeout", "5", "status"], "--timeout 5: it is not a duration such as 500ms, 5s, 2m"],
      [["status", "--timeout", "6m"], "a timeout must be from 1 to 300000 ms"],
    ];
    for (const [args, detail] of wrong) {
      const { code, err, out } = await new TestCli().json(args);
      expect({ args, code, out, is: err.code }).toEqual({ args, code: 2, out: null, is: "usage" });
      expect(err.detail).toContain(detail);
    }
  });
});

describe("arguments that are not UTF-8", () => {
  const latin1 = Buffer.from("caf\u00e9", "latin1");

  test("are rejected in any position before a request is sent", async () => {
    const lines = [
      ["set", "key", latin1],
      ["set", latin1, "value"],
      ["delete", latin1],
      ["list", latin1],
      ["backup", latin1],
    ];
    for (const line of lines) {
      const cli = new TestCli();
      const args = line.map((arg) => arg.toString());
      const { code, err } = await cli.run(args);
      expect({ args, code }).toEqual({ args, code: 2 });
      expect(err).toStartWith(
        'balsa: "caf\uFFFD" is not UTF-8, or has U+FFFD: convert it to UTF-8, or store bytes',
      );
      expect(cli.network.requests).toEqual([]);
    }
  });

  test("do not include U+FFFD in a transaction from standard input", async () => {
    const cli = new TestCli();
    const input = JSON.stringify({ then: [{ set: "a\uFFFD", value: 1 }] });
    expect(await cli.run(["txn"], { input })).toMatchObject({ code: 0 });
    expect((await cli.run(["list"])).out).toContain("a\uFFFD");
  });
});

describe("help", () => {
  test("lists the commands in groups", async () => {
    const { out } = await new TestCli().run(["--help"]);
    const groups = out.split("\n\n").filter((part) => /^ {2}[a-z]/m.test(part));
    const names = groups.map((group) => group.match(/^\S.*|(?<=^ {2})[a-z]+/gm).join(" "));
    expect(names).toEqual([
      expect.stringMatching(/^Keys: get .* watch$/),
      "Coordination: lease lock elect queue",
      expect.stringMatching(/^Cluster: status .* report$/),
      expect.stringMatching(/^Data and recovery: export .* restore recover$/),
      "Running nodes: serve dev playground certs",
      "Other commands: completion help",
    ]);
  });

  test("exists for the program and each command, with examples", async () => {
    const cli = new TestCli();
    const { code, out } = await cli.run(["--help"]);
    expect(code).toBe(0);
    const names = [...out.matchAll(/^ {2}([a-z]+) .* {2}/gm)].map(([, name]) => name ?? "");
    expect(names).toContain("get");
    expect(names.length).toBeGreaterThan(12);
    for (const name of ["get", "set", "delete", "list", "status", "log", "members", "backup"]) {
      const help = await cli.run([name, "--help"]);
      expect(help.code).toBe(0);
      expect(help.out).toContain(`Examples:\n  balsa ${name}`);
      expect(help.out).toContain("--endpoints");
    }
    expect((await cli.run(["--version"])).out).toBe("1.2.3\n");
  });
});

describe("node commands", () => {
  test("forward their arguments unchanged and return the node program's exit code", async () => {
    const cli = new TestCli();
    const flags = ["--id", "1", "--cluster=1=a:1", "--unknown", "x", "--help"];
    expect((await cli.run(["serve", ...flags])).code).toBe(7);
    await cli.run(["recover", "--data", "data/1", "--yes"]);
    await cli.run(["restore", "--id", "1", "b.backup", "--data", "d"]);
    await cli.run(["help", "serve"]);
    expect(cli.started).toEqual([
      flags,
      ["recover", "--data", "data/1", "--yes"],
      ["restore", "--restore", "b.backup", "--id", "1", "--data", "d"],
      ["--help"],
    ]);
  });
});
