import { expect, test } from "bun:test";
import { readInvocation, withSingleNode } from "../../../src/program/config/config";

const NAMED = ["--name", "b", "--peers", "a=h1:9080,b=h2:9080"];
const priorityOf = (args, value) =>
  readInvocation([...args, "--leader-priority", value], {}).config.leaderPriority;

test.each([
  ["1", 1],
  [" 100 ", 100],
  ["a=80,b=70", 70],
  ["a=80, B = 70", 70],
  ["a=80", 50],
  ["b=70,absent=90,4=1", 70],
])("%j gives the node b priority %d", (value, priority) => {
  expect(priorityOf(NAMED, value)).toBe(priority);
});

test("finds a node without a name by its ID, and reads the variable", () => {
  expect(priorityOf(["--id", "2"], "1=80,2=70")).toBe(70);
  const { config } = readInvocation(withSingleNode([], {}), { BALSA_LEADER_PRIORITY: "1=9,x=8" });
  expect(config).toMatchObject({ leaderPriority: 9, prioritizedNodes: ["1", "x"] });
});

test.each([
  ...["0", "101", "8.5", "1e1", "high", "a=0", "a=-1", "a:80"].map((value) => [
    value,
    "is not an integer from 1 to 100",
  ]),
  ["a=80,", "has an extra comma"],
  ["a=80,A=70", "lists a twice"],
  ["a=80 b=80", 'has "a=80 b=80": use one number, or a list such as a=80,b=80'],
  ["80,a=70", 'has "80"'],
  ["a=", 'has "a="'],
  ["=80", 'has "=80"'],
  ["0=80", 'has "0=80"'],
])("rejects %j", (value, message) => {
  expect(() => priorityOf(NAMED, value)).toThrow(message);
});
