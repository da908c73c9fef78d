import { expect, test } from "bun:test";
import { readInvocation } from "../../../src/program/config/config";
import { assertProtected, needsAccounts } from "../../../src/program/config/exposure-config";

const LOCAL = "--name a --peers a=127.0.0.1:9080";
const REMOTE = "--name a --peers a=10.0.0.1:9080";
const API = "--api 0.0.0.0:8080";
const TLS = "--tls-cert c --tls-key k";
// Any small file will do, because a password is checked only when its account is created.
const PASSWORD = "--admin-password-file Procfile";

const read = (line: string) => readInvocation(line.split(" "), {}).config;

test.each([
  [`${LOCAL} ${API}`, "to plain-clients,no-accounts"],
  [`${LOCAL} --etcd 10.0.0.1:2379 ${PASSWORD}`, /to plain-clients$/],
  [`${REMOTE} ${API} --insecure plain-clients ${PASSWORD}`, /to plain-clients,plain-peers$/],
  ["--id 1 --cluster 1=127.example.com:9080", "to plain-peers"],
  ["--id 4 --join 10.0.0.1:8080", "to plain-peers"],
  [`${REMOTE} ${TLS} --peer-tls-ca ca --disable-accounts yes`, "use --reset-admin"],
  [`${LOCAL} ${PASSWORD} --disable-accounts yes`, "use --reset-admin"],
])("refuses %s", (line, message) => {
  expect(() => assertProtected(read(line))).toThrow(message);
});

test.each([
  [`${LOCAL} --disable-accounts yes`, false],
  [`${LOCAL} ${PASSWORD}`, true],
  [`${REMOTE} --peer 127.0.0.1:9080`, false],
  [`${REMOTE} ${API} ${TLS} --peer-tls-ca ca --accept-plain yes`, true],
  [`${LOCAL} ${API} ${TLS} --tls-client-ca ca`, false],
  [`${REMOTE} ${API} --insecure plain-clients,plain-peers`, true],
  [`${LOCAL} ${API} ${PASSWORD} --insecure plain-clients,no-accounts`, false],
])("accepts %s", (line, needed) => {
  assertProtected(read(line));
  expect(needsAccounts(read(line))).toBe(needed);
});
