/** Which certificates identify a named node. */
import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { nodeId } from "../../../src/model/types";
import { checkNodeIdentity, isIssuedForNode } from "../../../src/platform/net/tls";
import { issue, makeAuthority } from "../../../src/program/cli/certs/x509";

const validity = { notBefore: new Date(0), notAfter: new Date(2 ** 41) };
const authority = makeAuthority({ name: "CA", ...validity });
const claim = { name: "a", address: "a.peers.example.com:9080", nodeId: nodeId(4) };

test.each([
  ["node-a", ["node-a"], null],
  ["any", ["a"], null],
  ["any", ["a.peers.example.com"], null],
  ["any", ["*.peers.example.com"], null],
  ["node-4", ["node-4"], null],
  ["node-b", ["node-b", "a.peers.example.com"], "node a presented the certificate of node-b"],
  ["node-1", ["node-1", "a.peers.example.com"], "node a presented the certificate of node-1"],
  ["a", [], "the certificate of node a names neither node-a nor a.peers.example.com"],
])("the common name %s with the hosts %j gives %p", (name, hosts, expected) => {
  const { certificate } = issue(
    { name, hosts, isServer: hosts.length > 0, ...validity },
    authority,
  );
  expect(checkNodeIdentity(new X509Certificate(certificate), claim)).toBe(expected);
});

test.each([
  ["node-a", ["node-a"], true],
  ["node-a", ["10.0.0.1"], true],
  ["any", ["node-a"], true],
  ["node-b", ["node-b", "a"], false],
  ["a", [], false],
  ["any", ["*.peers.example.com", "a.peers.example.com"], false],
])("the common name %s with the hosts %j is issued for the node a: %p", (name, hosts, expected) => {
  const { certificate } = issue({ name, hosts, isServer: true, ...validity }, authority);
  expect(isIssuedForNode(new X509Certificate(certificate), "a")).toBe(expected);
});
