import { expect, test } from "bun:test";
import { readTerm } from "../../src/cli/arguments";
import { answerOf, problem } from "../client/fake-network";
import { Typist } from "./command-line";

const A = "http://127.0.0.1:8081";

test("prompts for a password on a terminal, or reads it from standard input", async () => {
  for (const told of [{ typed: "geheim ü" }, { input: "geheim ü\r\n" }]) {
    const cli = new Typist();
    const { code, err, out } = await cli.type(["auth", "add", "ann", "--password"], told);
    expect([code, err, out]).toEqual([0, "", "ann is added\n"]);
    const proof = cli.node.projection.access.named("ann")?.proof;
    const hash = proof?.kind === "password" ? proof.hash : "";
    expect(await Bun.password.verify("geheim ü", hash)).toBe(true);
  }
});

test("passwd changes a password", async () => {
  const cli = new Typist();
  await cli.type(["auth", "add", "ann", "--password"], { input: "old" });
  const { code, out } = await cli.type(["auth", "passwd", "ann"], { input: "new\n" });
  expect([code, out]).toEqual([0, "changed the password of ann\n"]);
  expect(await Bun.password.verify("new", cli.node.projection.access.named("ann").proof.hash)).toBe(
    true,
  );
});

test("rejects a password that is not valid UTF-8", async () => {
  const cli = new Typist();
  const told = { input: new Uint8Array([0x63, 0x61, 0x66, 0xe9]) };
  const { code, err } = await cli.type(["auth", "add", "ann", "--password"], told);
  expect([code, err]).toEqual([2, "balsa: the password is not well-formed UTF-8"]);
  expect(cli.node.projection.access.named("ann")).toBeUndefined();
});

test("reports an invalid token without blaming a node", async () => {
  const cli = new Typist();
  const told = { environment: { BALSA_TOKEN: "a\ufffd" } };
  const { code, err } = await cli.type(["set", "a", "1"], told);
  expect(code).toBe(2);
  expect(err).toStartWith("balsa: the token has several lines or characters");
  expect(cli.network.asked).toEqual([]);
});

test("--expires accepts minutes, hours and days", () => {
  const hours = ["30m", "12h", "90d"].map((term) => readTerm(term) / 3_600_000);
  expect(hours).toEqual([0.5, 12, 2160]);
  for (const wrong of ["0d", "0s", "1y", "-1h"]) expect(() => readTerm(wrong)).toThrow("90d");
});

test("warns of ignored settings when authentication fails", async () => {
  const cli = new Typist();
  cli.network.tell(A, () => answerOf(401, problem(401, "unauthenticated")));
  const ignoredSettings = [".env has a $"];
  const { err } = await cli.type(["get", "k", "--endpoints", A], { ignoredSettings });
  expect(err).toBe("balsa: it is unauthenticated, in BALSA_TOKEN\nbalsa: warning: .env has a $");
});

test("auth enable prints nothing to standard output if it creates no token", async () => {
  const cli = new Typist();
  await cli.type(["auth", "add", "root", "--cluster", "administer"]);
  const { code, err, out } = await cli.type(["auth", "enable"]);
  expect([code, out]).toEqual([0, ""]);
  expect(err).toContain("no token was created");
});

test("does not print a password that is part of an endpoint", async () => {
  const endpoint = "https://ann:secret@127.0.0.1:8081";
  const byFlag = await new Typist().type(["get", "k", "--endpoints", endpoint]);
  const environment = { BALSA_ENDPOINTS: endpoint };
  for (const { code, err } of [byFlag, await new Typist().type(["get", "k"], { environment })]) {
    expect(code).toBe(2);
    expect(err).toContain("BALSA_TOKEN");
    expect(err).not.toContain("secret");
  }
});
