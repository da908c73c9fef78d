import { expect, test } from "bun:test";
import { ancestorFolders, foundRows, treeRows } from "../../../../src/ui/dashboard/view/key-tree";

const collectItems = (...keys: readonly string[]) =>
  keys.map((key) => ({ key, create_revision: 1, mod_revision: 1, version: 1 }));

/** Rows as lines: indented, folders with their count. */
const drawn = (keys: readonly string[], isOpen: (folder: string) => boolean) =>
  treeRows(collectItems(...keys), isOpen).map((row) => {
    const indent = "  ".repeat(row.depth);
    return "item" in row ? indent + row.title : `${indent}${row.title} (${row.count})`;
  });

test("builds a key tree with one level per slash", () => {
  const keys = ["config/mail/from", "config/mail/to", "config/port", "motd"];
  expect(drawn(keys, () => false)).toEqual(["config/ (3)", "motd"]);
  expect(drawn(keys, (folder) => folder === "config/")).toEqual([
    ...["config/ (3)", "  mail/ (2)", "  port", "motd"],
  ]);
  expect(drawn(keys, () => true)).toEqual([
    ...["config/ (3)", "  mail/ (2)", "    from", "    to", "  port", "motd"],
  ]);
});

test("each key has one row, wherever its slashes are", () => {
  const keys = ["/", "/x", "a", "a-b", "a/", "a//b", "a/b"];
  const rows = treeRows(collectItems(...keys), () => true);
  expect(rows.flatMap((row) => ("item" in row ? row.item.key : [])).toSorted()).toEqual(keys);
  expect(rows.map(({ parent, title }) => parent + title)).toEqual([
    ...["/", "/x", "a/", "a//", "a//b", "a/b", "/", "a", "a-b", "a/"],
  ]);
  expect(rows.every(({ title }) => title !== "")).toBe(true);
});

test("a search finds text anywhere in a key, in either case", () => {
  const items = collectItems("config/prod/Checkout", "config/prod/mail", "services/checkout/1");
  expect(foundRows(items, "checkout").map(({ title }) => title)).toEqual([
    ...["config/prod/Checkout", "services/checkout/1"],
  ]);
});

test("lists the ancestor folders of a key", () => {
  expect(ancestorFolders("config/prod/mail")).toEqual(["config/", "config/prod/"]);
  expect(ancestorFolders("motd")).toEqual([]);
});
