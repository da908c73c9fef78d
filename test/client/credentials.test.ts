/** Tests of tokens and certificates that are read from files. */
import { expect, test } from "bun:test";
import { createClient } from "../../src/client";
import { authorizationHeader } from "../../src/client/http/authorization";
import { credentialsOf } from "../support/certificates";

test("strips a trailing newline from a token or password", () => {
  for (const end of ["", "\n", "\r\n"]) {
    expect(authorizationHeader(`balsa_x${end}`)).toBe("Bearer balsa_x");
    expect(authorizationHeader(`\ufeffann:geheim${end}`)).toBe(`Basic ${btoa("ann:geheim")}`);
  }
});

test("rejects a token that is not a valid header, without printing it", () => {
  for (const token of ["balsa_x\ufffd", "balsa_x\nbalsa_y"]) {
    const open = () => createClient({ endpoints: ["a:1"], token });
    expect(open).toThrow(/^the token has several lines or characters that are invalid/);
  }
});

test("rejects a malformed certificate or key before connecting", () => {
  const { ca, cert, key } = credentialsOf({ name: "app" });
  const open = (options: object) => () => createClient({ endpoints: ["a:1"], ...options });
  expect(open({ ca: "certs/ca.crt" })).toThrow("ca must be certificates as PEM text");
  expect(open({ cert: key, key: cert })).toThrow("cert must be a certificate as PEM text");
  expect(open({ cert, key: "app.key" })).toThrow("key must be a private key as PEM text");
  const locked = key.replaceAll("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
  expect(open({ cert, key: locked })).toThrow("key is encrypted");
  expect(open({ ca, cert, key })().endpoints).toEqual(["https://a:1"]);
});
