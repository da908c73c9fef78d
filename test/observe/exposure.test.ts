import { expect, test } from "bun:test";
import { describeExposure } from "../../src/observe/why/exposure";

test("names each protection that other machines find missing", () => {
  const open = { admitsAnyone: true, hasPlainClients: true, hasPlainPeers: false };
  const withTls = { ...open, hasPlainClients: false };
  expect(describeExposure(open, false)).toContain("without TLS and accounts:");
  expect(describeExposure(open, true)).toContain("without TLS:");
  expect(describeExposure(withTls, false)).toContain("without accounts:");
  expect(describeExposure({ ...withTls, hasPlainPeers: true }, true)).toStartWith(
    "anyone who reaches the peer port can act as a node:",
  );
  expect(describeExposure(withTls, true)).toBeNull();
  expect(describeExposure({ ...withTls, admitsAnyone: false }, false)).toBeNull();
});
