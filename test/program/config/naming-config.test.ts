/** `--name` and `--peers`. */
import { expect, test } from "bun:test";
import { hostname } from "node:os";
import { readInvocation, withSingleNode } from "../../../src/program/config/config";
import { requires } from "../../support/requirements";

const PEERS = "b=10.0.0.2:9080, A=10.0.0.1:9080";

function configOf(args: readonly string[], environment = {}) {
  const invocation = readInvocation(withSingleNode(args, environment), environment);
  if (invocation.kind !== "runNamed") throw new Error(`it would ${invocation.kind}`);
  return invocation.config;
}

test("sorts the peers, ignores the case of names and names the data directory", () => {
  expect(configOf(["--name", "B"], { BALSA_PEERS: PEERS })).toMatchObject({
    dataDirectory: "data/b",
    naming: {
      name: "b",
      address: "10.0.0.2:9080",
      peers: [
        { name: "a", address: "10.0.0.1:9080" },
        { name: "b", address: "10.0.0.2:9080" },
      ],
    },
  });
});

test("a node with only a name runs alone", () => {
  expect(configOf(["--name", "a"]).naming.peers).toEqual([
    { name: "a", address: "127.0.0.1:9080" },
  ]);
});

// A container's host name can consist of digits.
const isValidName = requires(!/^\d+$/.test(hostname()), "the host name is a number");
test.if(isValidName)("the name defaults to the host name", () => {
  const { naming } = configOf(["--peers", `${hostname()}=10.0.0.9:9080,other=10.0.0.1:9080`]);
  expect(naming).toMatchObject({ name: hostname().toLowerCase(), address: "10.0.0.9:9080" });
});

const MANY = Array.from({ length: 17 }, (_, at) => `n${at}=h${at}:1`).join();

test.each([
  [["--name", "c", "--peers", PEERS], "does not include this node's --name c"],
  [["--peers", "not-this-host=h:1"], "does not include the host name"],
  [["--name", "1", "--peers", "1=h:1"], "not only digits"],
  [["--name", "../a"], "invalid name"],
  [["--name", "a", "--peers", "a=h:1,a=h:2"], "the name a twice"],
  [["--name", "a", "--peers", "a=h:1,b=h:1"], "the address h:1 twice"],
  [["--name", "a", "--peers", "a=h:1,"], "where name=host:port is expected"],
  [["--name", "a", "--peers", "a=0.0.0.0:1"], "--peers 0.0.0.0:1"],
  [["--name", "n1", "--peers", MANY], "at most 16"],
  [["--name", "a", "--peers", PEERS, "--id", "1"], "--id cannot be combined"],
  [["--name", "a", "--join", "h:1"], "--join cannot be combined"],
])("refuses %j", (args, message) => {
  expect(() => configOf(args)).toThrow(message);
});
