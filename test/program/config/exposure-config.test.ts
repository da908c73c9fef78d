import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readInvocation } from "../../../src/program/config/config";
import {
  assertProtected,
  needsAccounts,
  readJoinToken,
  withProtectedPort,
} from "../../../src/program/config/exposure-config";

const LOCAL = "--name a --peers a=127.0.0.1:9080";
const REMOTE = "--name a --peers a=10.0.0.1:9080";
const API = "--api 0.0.0.0:8080";
const TLS = "--tls-cert c --tls-key k";
// Any small file will do, because a password is checked only when its account is created.
const PASSWORD = "--admin-password-file Procfile";

const read = (line: string, environment = {}) =>
  readInvocation(line.split(" "), environment).config;

test.each([
  [`${LOCAL} ${API}`, /set --certs .* to plain-clients,no-accounts/],
  [`${LOCAL} --api [::]:8080`, "to plain-clients,no-accounts"],
  [`${LOCAL} --etcd 10.0.0.1:2379 ${PASSWORD}`, /to plain-clients$/],
  [`${REMOTE} ${API} --insecure plain-clients ${PASSWORD}`, /to plain-clients,plain-peers$/],
  [`${REMOTE} ${API} ${TLS} ${PASSWORD}`, /to plain-peers$/],
  ["--id 1 --cluster 1=127.example.com:9080", "to plain-peers"],
  ["--id 4 --join 8081 --peer 0.0.0.0:9080", "to plain-peers"],
  [`${LOCAL},b=10.0.0.2:9080`, "on 10.0.0.2:9080"],
  [
    `${REMOTE} ${API} ${TLS} --peer-tls-ca ca ${PASSWORD} --accept-plain yes`,
    /remove --accept-plain .* to plain-clients,plain-peers$/,
  ],
  [`${REMOTE} ${TLS} --peer-tls-ca ca --disable-accounts yes`, "balsa auth reset"],
  [`${LOCAL} ${PASSWORD} --disable-accounts yes`, "balsa auth reset"],
  [`${LOCAL} --insecure yes`, "must list some of plain-clients,plain-peers,no-accounts"],
])("refuses %s", (line, message) => {
  expect(() => assertProtected(read(line))).toThrow(message);
});

test.each([
  [`${LOCAL} --disable-accounts yes`, false],
  [`${LOCAL} --api [::1]:8080 --etcd localhost:2379`, false],
  [`${LOCAL} ${PASSWORD}`, true],
  [`${REMOTE} ${API} ${TLS} --peer-tls-ca ca`, true],
  [`${LOCAL} ${API} ${TLS} --tls-client-ca ca`, false],
  [`${LOCAL} ${API} ${TLS} --tls-client-ca ca --accept-plain yes --insecure plain-clients`, true],
  [`${REMOTE} ${API} --insecure plain-clients,plain-peers`, true],
  [`${LOCAL} ${API} ${PASSWORD} --insecure plain-clients,no-accounts`, false],
])("accepts %s, and needs accounts: %p", (line, needed) => {
  assertProtected(read(line));
  expect(needsAccounts(read(line))).toBe(needed);
});

test("refuses a peer address that only the data directory has", () => {
  const network = withProtectedPort(read("--id 2"), { listen: (address) => ({ address }) });
  expect(network.listen("127.0.0.1:9080").address).toBe("127.0.0.1:9080");
  expect(() => network.listen("10.0.0.2:9080")).toThrow("to plain-peers");
});

test("the administrator's password is a token for joining, except on a plain network", () => {
  const tokenOf = (line: string) => readJoinToken(read(`${line} ${PASSWORD}`));
  expect(tokenOf(LOCAL)).toStartWith("admin:");
  expect(tokenOf(`${REMOTE} ${TLS} --peer-tls-ca ca`)).toStartWith("admin:");
  expect(tokenOf(`${REMOTE} --insecure plain-peers`)).toBeUndefined();
});

test("--join keeps a scheme", () => {
  const { join } = read("--id 4 --join http://a:8080/,https://b:8080,c:8080");
  expect(join).toEqual(["http://a:8080", "https://b:8080", "c:8080"]);
});

describe("--certs", () => {
  const root = mkdtempSync(join(tmpdir(), "balsa-certs-"));
  afterAll(() => rmSync(root, { recursive: true }));
  function folderWith(...names: string[]): string {
    const folder = mkdtempSync(join(root, "node-"));
    for (const name of names) writeFileSync(join(folder, name), "text");
    return folder;
  }

  test("turns on TLS for both ports, and authentication", () => {
    const folder = folderWith("node.crt", "admin-password");
    const config = read(`${REMOTE} ${API} --certs ${folder}`);
    const [cert, key, ca] = ["node.crt", "node.key", "ca.crt"].map((name) => join(folder, name));
    assertProtected(config);
    expect(config).toMatchObject({
      apiCertificate: { cert, key, ca: null },
      peerCertificate: { cert, key, ca },
      initialAccounts: [{ name: "admin", password: "text" }],
    });
    const recovery = readInvocation(["recover", "--data", "d", "--certs", folder], {});
    expect(recovery.command.peerCertificate).toEqual({ cert, key, ca });
  });

  test("yields to the single flags, and to no-accounts", () => {
    const folder = folderWith("node.crt", "admin-password");
    expect(read(`${REMOTE} --certs ${folder} ${TLS} --insecure no-accounts`)).toMatchObject({
      apiCertificate: { cert: "c", key: "k" },
      peerCertificate: { cert: join(folder, "node.crt") },
      initialAccounts: [],
    });
    expect(() => read(`${REMOTE} --certs ${folder} --tls-cert c`)).toThrow("--tls-key is missing");
  });

  test("needs authentication even if it has no password", () => {
    expect(needsAccounts(read(`${LOCAL} --certs ${folderWith("node.crt")}`))).toBe(true);
  });

  test("refuses the folder of the CA", () => {
    expect(() => read(`${REMOTE} --certs ${folderWith("ca.crt")}`)).toThrow("certs/nodes/a");
  });

  test("can be named by BALSA_CERTS", () => {
    const BALSA_CERTS = folderWith("node.crt");
    expect(read(LOCAL, { BALSA_CERTS })).toMatchObject({ hasCertsFolder: true });
  });
});
