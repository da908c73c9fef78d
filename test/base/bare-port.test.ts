/** These tests call only parsers. A request to a misread port would leave the machine. */
import { expect, test } from "bun:test";
import { expandBarePort } from "../../src/base/bare-port";
import { Endpoints, parseEndpoint } from "../../src/client/http/endpoints";
import { parseEndpoints, readEndpoints } from "../../src/program/cli/arguments";
import { readS3Access } from "../../src/program/config/backup-config";
import { readInvocation } from "../../src/program/config/config";
import { readRecovery } from "../../src/program/config/flags";

test.each(["", "node1", "1node", "10.0.0.1", "10.0.0.1:80", "[::1]:80"])(
  "%p is not a bare port",
  (text) => {
    expect(expandBarePort(text)).toBe(text);
  },
);

test("a bare port is a loopback endpoint", () => {
  for (const text of ["8081", " 8081 ", "8081/", "http://8081"]) {
    expect(parseEndpoint(text)).toBe("http://127.0.0.1:8081");
  }
  expect(parseEndpoint("8081", "https")).toBe("https://127.0.0.1:8081");
  expect(parseEndpoint("65536")).toBeNull();
  for (const read of [readEndpoints, parseEndpoints]) {
    expect(new Endpoints(read("8081, 8082,127.0.0.1:8081")).all).toEqual([
      "http://127.0.0.1:8081",
      "http://127.0.0.1:8082",
    ]);
  }
});

function parseFlags(line: string, environment = {}) {
  const invocation = readInvocation(line.split(" "), environment);
  if (!("config" in invocation)) throw new Error(`not a run but ${invocation.kind}`);
  return { ...invocation.config, settings: null };
}

test.each([
  "--id 1 --api 8081 --advertise-api 8082 --peer 9081 --etcd 2379",
  "--id 1 --cluster 1=9081,2=9082",
  "--id 4 --peer 9084 --join 8081,8082",
  "--name a --peers a=9081,b=9082",
])("%s means loopback", (line) => {
  expect(parseFlags(line)).toEqual(parseFlags(line.replaceAll(/\d{4}/g, "127.0.0.1:$&")));
});

test("a bare port means loopback in variables, URLs and recovery", () => {
  expect(parseFlags("--id 1 --allow-origin 3000", { BALSA_API: "8085" })).toMatchObject({
    api: { host: "127.0.0.1", port: 8085 },
    allowed: { origins: ["http://127.0.0.1:3000"] },
  });
  const keys = { S3_ACCESS_KEY_ID: "id", S3_SECRET_ACCESS_KEY: "secret" };
  expect(readS3Access({ ...keys, S3_ENDPOINT: "9000" }).endpoint).toBe("http://127.0.0.1:9000");
  const flags = new Map(Object.entries({ id: "1", peer: "9081" }));
  expect(readRecovery(flags).peerAddress).toBe("127.0.0.1:9081");
});
