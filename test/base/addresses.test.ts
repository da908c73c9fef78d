import { describe, expect, test } from "bun:test";
import { isIP } from "node:net";
import {
  formatAddress,
  isIpAddress,
  parseAddress,
  parseHostAndPort,
} from "../../src/base/addresses";

describe("parseHostAndPort", () => {
  const good: readonly (readonly [text: string, host: string, port: number | null])[] = [
    ["127.0.0.1:8080", "127.0.0.1", 8080],
    ["localhost", "localhost", null],
    ["KV-1.Example.:80", "kv-1.example.", 80],
    ["node_1:0", "node_1", 0],
    ["[::1]:65535", "::1", 65_535],
    ["[2001:DB8::1]", "2001:db8::1", null],
  ];
  for (const [text, host, port] of good) {
    test(text, () => {
      expect(parseHostAndPort(text)).toEqual({ host, port });
      if (port !== null) expect(formatAddress(host, port)).toBe(text.toLowerCase());
    });
  }
  const bad = [
    ...[
      "",
      ":80",
      "a:",
      "a:b",
      "a:65536",
      "a:-1",
      "a:080000",
      "::1",
      "[::1",
      "[a]:1",
      "[1.2.3.4]:1",
    ],
    ...["256.1.1.1", "1.2.3", "1.2.3.4.5", "12", "a b", "a/b", "a@b", "-a", "a-", "a..b", "é"],
    ...[`${"a".repeat(254)}:1`, "a:1:2", "http://a"],
  ];
  for (const text of bad) {
    test(`rejects ${text.slice(0, 20)}`, () => expect(parseHostAndPort(text)).toBeNull());
  }
});

test("parseAddress requires a port, and formatAddress reverses it", () => {
  for (const address of ["node-1.example:1", "[::1]:9081", "[fe80::1%eth0]:65535", "0.0.0.0:0"]) {
    const { host, port } = parseAddress(address);
    expect(formatAddress(host, port)).toBe(address);
  }
  for (const text of ["", "host", "host:", ":80", "::1:9081", "h:65536", "[::1]", "a b:1"]) {
    expect(parseAddress(text), text).toBeNull();
  }
});

test("isIpAddress agrees with node:net", () => {
  const hosts =
    "1.2.3.4 0.0.0.0 255.255.255.255 256.1.1.1 01.2.3.4 1.2.3 1.2.3.4. 1.2.3.4.5 1234 face " +
    ":: ::1 ::: 1::2::3 ::ffff:1.2.3.4 ::ffff:1.2.3 1:2:3:4:5:6:7:8 1:2:3:4:5:6:7 12345:: " +
    "FE80::1%eth0 fe80::1% ::1]/x localhost";
  for (const host of hosts.split(" ")) expect(isIpAddress(host), host).toBe(isIP(host) !== 0);
});
