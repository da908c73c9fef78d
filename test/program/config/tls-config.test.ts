import { describe, expect, test } from "bun:test";
import { readInvocation } from "../../../src/program/config/config";

function configOf(args: readonly string[], environment: Record<string, string> = {}) {
  const invocation = readInvocation(["--id", "1", ...args], environment);
  if (invocation.kind !== "run") throw new Error(`not a run but ${invocation.kind}`);
  return invocation.config;
}

describe("TLS flags", () => {
  test("peers use the API certificate unless they have their own", () => {
    const tls = ["--tls-cert", "c", "--tls-key", "k"];
    const api = { cert: "c", key: "k", ca: null };
    expect(configOf(tls)).toMatchObject({ apiCertificate: api, peerCertificate: null });
    const both = [...tls, "--peer-tls-ca", "a"];
    const peer = { cert: "c", key: "k", ca: "a" };
    expect(configOf(both)).toMatchObject({ apiCertificate: api, peerCertificate: peer });
    const own = configOf([...both, "--peer-tls-cert", "p"], { BALSA_PEER_TLS_KEY: "q" });
    expect(own.peerCertificate).toEqual({ cert: "p", key: "q", ca: "a" });
  });

  const refused: readonly (readonly [args: readonly string[], message: string])[] = [
    [["--tls-cert", "c"], "--tls-key is missing"],
    [["--tls-key", "-----BEGIN PRIVATE KEY-----\nsecret"], "but <PEM text> follows"],
    [["--tls-client-ca", "a"], "--tls-client-ca needs --tls-cert and --tls-key"],
    [["--peer-tls-ca", "a"], "--peer-tls-ca needs this node's certificate"],
    [["--peer-tls-cert", "c", "--peer-tls-key", "k"], "--peer-tls-ca is missing"],
    [["--accept-plain", "yes"], "--accept-plain requires certificates"],
    [["--accept-plain", "true"], "--accept-plain true is neither yes nor no"],
  ];
  test.each(refused)("rejects %j with a hint", (args, message) => {
    expect(() => configOf(args)).toThrow(message);
  });
});
