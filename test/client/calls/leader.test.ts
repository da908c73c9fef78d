/** A client that writes through a follower moves to the leader. Time is virtual. */
import { expect, test } from "bun:test";
import { A, B, C, createClientFor } from "../three-endpoints";

/** Scripts the endpoints A, B and C as the nodes 1, 2 and 3, of which 3 leads. */
function setUp(...endpoints: string[]) {
  const { client, network } = createClientFor(...endpoints);
  const cluster = { leader: 3, term: 5 };
  const asNode = (id: number, claims: Record<string, string> = {}) => {
    return async (request: Request) => {
      const response = await network.backend.api.handle(request);
      const { leader, term } = cluster;
      for (const [name, value] of Object.entries({ node: id, leader, term, ...claims })) {
        response.headers.set(`x-balsa-${name}`, `${value}`);
      }
      return response;
    };
  };
  for (const [at, endpoint] of [A, B, C].entries()) network.script(endpoint, asNode(at + 1));
  /** Writes in series, and returns the endpoint of the last write. */
  async function write(count = 5, { together = 1 } = {}) {
    for (let done = 0; done < count; done++) {
      const sets = Array.from({ length: together }, (_, at) => client.set(`${at}`, 1));
      await network.settle(Promise.all(sets));
    }
    return network.requests.findLast((line) => /POST \/(set|v1\/batch)/.test(line))?.split(" ")[0];
  }
  const probes = () => network.requests.filter((line) => line.includes("/readyz")).length;
  return { asNode, client, cluster, network, probes, write };
}

test.each([1, 2])("%d writes at a time follow the leader", async (together) => {
  const { cluster, probes, write } = setUp(A, B, C);
  expect(await write(5, { together })).toBe(C);
  Object.assign(cluster, { leader: 2, term: 6 });
  expect(await write(5, { together })).toBe(B);
  expect(probes()).toBe(4);
});

test("a client that reads, writes twice or has one endpoint sends no other request", async () => {
  const { client, probes, write } = setUp(A, B, C);
  for (let count = 0; count < 5; count++) await client.get("a");
  expect([await write(2), probes()]).toEqual([A, 0]);
  const single = setUp(A);
  expect([await single.write(), single.probes()]).toEqual([A, 0]);
});

test("no write waits for a leader that the client cannot reach", async () => {
  const { asNode, network, probes, write } = setUp(A, B, C);
  network.script(C, "frozen");
  expect([await write(10), network.now, probes()]).toEqual([A, 0, 2]);
  network.script(C, asNode(3));
  await network.settle(network.passes(10_000));
  expect(await write()).toBe(C);
});

test("does not keep returning to a leader that fails its writes", async () => {
  const { asNode, network, write } = setUp(A, B, C);
  network.script(C, asNode(3), "request lost");
  expect(await write(12)).toBe(A);
  expect(network.requests.filter((line) => line.startsWith(C))).toHaveLength(2);
});

test.each([
  ["of an earlier term", { leader: "2", term: "4" }],
  ["of another cluster", { leader: "2", cluster: "0ddba11" }],
])("ignores a leader %s", async (_, claims) => {
  const { asNode, network, probes, write } = setUp(A, B);
  network.script(B, asNode(2, claims));
  expect([await write(), probes()]).toEqual([A, 1]);
});
