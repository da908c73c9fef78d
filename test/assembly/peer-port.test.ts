import { describe, expect, test } from "bun:test";
import {
  announcedAddress,
  firstPeerPort,
  givenAddresses,
  listenAddress,
} from "../../src/assembly/peer-port";
import {
  clusterId,
  diskId,
  incarnation,
  initialConfiguration,
  logIndex,
  type Member,
  nodeId,
  term,
} from "../../src/model/types";
import { readInvocation } from "../../src/program/config/config";
import type { PeerAddresses } from "../../src/store/ports";

function configOf(...flags: string[]) {
  const invocation = readInvocation(["--id", "2", ...flags], {});
  if (invocation.kind !== "run") throw new Error(invocation.kind);
  return invocation.config;
}

describe("the advertised peer address", () => {
  const direct: PeerAddresses = { listen: "10.0.0.2:9082", configured: "10.0.0.2:9082" };
  const proxied: PeerAddresses = { listen: "127.0.0.1:9082", configured: "kv.example:19082" };
  const everywhere: PeerAddresses = { listen: "0.0.0.0:9082", configured: "kv.example:9082" };
  const moved: PeerAddresses = { listen: "10.0.0.7:9082", configured: null };
  const unknown: PeerAddresses = { listen: null, configured: null };
  const table: readonly (readonly [
    what: string,
    listen: string,
    first: PeerAddresses,
    announced: string | null,
  ])[] = [
    ["nothing where it always was: they may know better", "10.0.0.2:9082", direct, null],
    ["where it is back, having moved before", "10.0.0.2:9082", moved, "10.0.0.2:9082"],
    ["where it has stayed since it moved", "10.0.0.7:9082", moved, "10.0.0.7:9082"],
    ["where it has moved to", "10.0.0.7:9082", direct, "10.0.0.7:9082"],
    ["another port", "[::1]:9", direct, "[::1]:9"],
    ["nothing behind a proxy", "127.0.0.1:9082", proxied, null],
    ["its new port, behind a proxy before", "127.0.0.1:7", proxied, "127.0.0.1:7"],
    ["nothing, listening everywhere", "0.0.0.0:9082", everywhere, null],
    ["nothing, listening everywhere elsewhere", "0.0.0.0:7", everywhere, null],
    ["where it listens, everywhere before", "10.0.0.2:9082", everywhere, "10.0.0.2:9082"],
    ["never a wildcard, though it was direct", "[::]:9082", direct, null],
    ["never a port that the system chooses", "10.0.0.2:0", direct, null],
    ["nothing, of a directory that does not say", "10.0.0.2:9082", unknown, null],
  ];
  for (const [what, listen, first, announced] of table) {
    test(what, () => expect(announcedAddress(listen, first)).toBe(announced));
  }
});

describe("the peer listen address", () => {
  const founders = initialConfiguration([{ id: nodeId(2), peerAddress: "h:2", diskId: null }]);
  const identityOf = (listen: string | null, members = founders) => ({
    nodeId: nodeId(2),
    clusterId: clusterId("c"),
    diskId: diskId("d"),
    incarnation: incarnation(1),
    founders: members,
    restoredFrom: null,
    listen,
    configured: listen,
  });
  test("comes from --peer, then --cluster, the first start or the founders", () => {
    const given = new Map([[nodeId(2), "h:4"]]);
    const none = new Map();
    const explicit = configOf("--peer", "0.0.0.0:7");
    expect(listenAddress(explicit, identityOf("h:3"), given)).toBe("0.0.0.0:7");
    expect(listenAddress(configOf(), identityOf("h:3"), given)).toBe("h:4");
    expect(listenAddress(configOf(), identityOf("h:3"), none)).toBe("h:3");
    expect(listenAddress(configOf(), identityOf(null), none)).toBe("h:2");
    const nowhere = identityOf(null, initialConfiguration([]));
    expect(() => listenAddress(configOf(), nowhere, none)).toThrow("set it with --peer host:port");
  });
  test("is stored on the first start with the configured address", () => {
    expect(firstPeerPort(configOf(), "h:2")).toEqual({ listen: "h:2", configured: "h:2" });
    expect(firstPeerPort(configOf("--peer", "0.0.0.0:7"), "h:2")).toEqual({
      listen: "0.0.0.0:7",
      configured: "h:2",
    });
  });
});

describe("a --cluster at a later start", () => {
  const member = (id: number, disk: string | null = null) => ({
    id: nodeId(id),
    peerAddress: `h:${id}`,
    diskId: disk === null ? null : diskId(disk),
  });
  const identity = {
    nodeId: nodeId(2),
    clusterId: clusterId("c"),
    diskId: diskId("d"),
    incarnation: incarnation(1),
    founders: initialConfiguration([member(1), member(2), member(3)]),
    restoredFrom: null,
    listen: "h:2",
    configured: "h:2",
  };
  /** Builds a configuration in a snapshot or in a log entry. */
  const recoveredWith = (...voters: Member[]) => {
    const configuration = { ...initialConfiguration([]), voters };
    const entry = {
      index: logIndex(1),
      term: term(1),
      kind: "configuration",
      byteLength: 9,
    } as const;
    return { snapshot: null, entries: [{ ...entry, configuration }] };
  };
  const begun = recoveredWith(member(1, "a"), member(2, "d"), member(3, "b"));
  const given = (cluster: string, recovered = begun) => [
    ...givenAddresses(configOf("--cluster", cluster), identity, recovered),
  ];

  test("has no effect if it matches the first start in any order", () => {
    expect(given("3=h:3,1=h:1,2=h:2")).toEqual([]);
    expect(given("3=h:3,1=h:1,2=h:2", recoveredWith(member(2, "d")))).toEqual([]);
    expect([...givenAddresses(configOf(), identity, begun)]).toEqual([]);
  });

  test("updates addresses, and must list exactly the current members", () => {
    const moved = [
      [1, "new:1"],
      [2, "new:2"],
      [3, "h:3"],
    ];
    expect(given("1=new:1,2=new:2,3=h:3")).toEqual(moved as never);
    const replaced = recoveredWith(member(2, "d"), member(3, "b"), member(4, "e"));
    expect(given("2=new:2,3=new:3,4=new:4", replaced)).toHaveLength(3);
    expect(() => given("1=new:1,2=new:2,3=new:3", replaced)).toThrow("list the nodes 2,3,4");
    expect(() => given("1=new:1,2=new:2")).toThrow("list the nodes 1,2,3");
  });

  test("must be unchanged if the cluster has never had a leader", () => {
    const wrong = () => given("1=new:1,2=new:2,3=new:3", { snapshot: null, entries: [] });
    expect(wrong).toThrow(/founded with --cluster "1=h:1,2=h:2,3=h:3".*another --data directory$/);
  });
});
