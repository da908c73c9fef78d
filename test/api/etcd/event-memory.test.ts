import { expect, test } from "bun:test";
import { EventMemory } from "../../../src/api/etcd/event-memory";

function memoryOf(bytesMax: number) {
  const memory = new EventMemory(bytesMax);
  const granted: string[] = [];
  const reserve = (name: string, bytes: number) => memory.reserve(bytes, () => granted.push(name));
  return { granted, reserve };
}

test("the last reservation may overdraw, and later ones wait in order", () => {
  const { granted, reserve } = memoryOf(10);
  reserve("a", 9);
  const release = reserve("b", 100);
  reserve("c", 5);
  reserve("d", 1);
  expect(granted).toEqual(["a", "b"]);
  release();
  expect(granted).toEqual(["a", "b", "c"]);
});

test("a second release frees nothing", () => {
  const { granted, reserve } = memoryOf(10);
  const release = reserve("a", 10);
  reserve("b", 10);
  reserve("c", 10);
  release();
  release();
  expect(granted).toEqual(["a", "b"]);
});

test("a canceled wait is never granted and frees nothing, even if it is canceled twice", () => {
  const { granted, reserve } = memoryOf(10);
  const release = reserve("a", 10);
  const cancel = reserve("b", 10);
  reserve("c", 10);
  cancel();
  cancel();
  expect(granted).toEqual(["a"]);
  release();
  expect(granted).toEqual(["a", "c"]);
});
