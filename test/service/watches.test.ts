import { expect, test } from "bun:test";
import { keyOfText } from "../../src/model/key";
import { revision } from "../../src/model/types";
import { WatchService } from "../../src/service/watches";

const a = { key: keyOfText("a"), end: null };

/** The service over a node at revision 7, and how many watches it has. */
function service() {
  const node = { open: 0, vitals: () => ({ revision: revision(7) }) };
  node.watch = async () => {
    node.open++;
    return { resume: () => {}, cancel: () => node.open-- };
  };
  const watches = new WatchService(node);
  const codeOf = (request) =>
    watches
      .watch({ spans: [a], from: null, ...request }, 1000, () => true)
      .then(
        () => "watches",
        ({ code }) => code,
      );
  return { codeOf, node };
}

test("watches from the next revision at most, and some keys at least", async () => {
  const { codeOf, node } = service();
  expect(await codeOf({})).toBe("watches");
  expect(await codeOf({ from: revision(8) })).toBe("watches");
  expect(await codeOf({ from: revision(9) })).toBe("invalid_request");
  expect(node.open).toBe(2);
  const long = { key: keyOfText("x".repeat(1025)), end: keyOfText("y") };
  for (const spans of [[], Array(129).fill(a), [{ key: "", end: null }], [long]]) {
    expect(await codeOf({ spans })).toBe("invalid_request");
  }
  expect(node.open).toBe(2);
});
