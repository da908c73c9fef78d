import { expect, test } from "bun:test";
import { matcherOf, searchedName, searchedNames, toSearchText } from "../../src/base/search";

test.each([
  ["deploy", "Deploy/Prod"],
  ["Deploy/Prod ", "Deploy/Prod"],
  ["\u200b\tprod\u00a0\n", "Deploy/Prod"],
  ["mail ", "mail "],
  ["mail\\u0020", "mail "],
  ["a\\nb", "a\nb"],
  ["C:\\temp", "c:\\temp\\file"],
  ["ΟΔΟΣ", "οδοσήμανση"],
  ["cafe\u0301", "Café"],
  [" ", "two words"],
  ["", "anything"],
])("%j finds %j", (text, name) => expect(matcherOf(text)(name)).toBe(true));

test.each([
  ["mail\\u0020", "mail"],
  ["a b", "ab"],
  [" ", "word"],
])("%j does not find %j", (text, name) => expect(matcherOf(text)(name)).toBe(false));

test("a lookup drops padding, and every name can still be written", () => {
  expect(searchedName(" app/ \n")).toBe("app/");
  expect(searchedNames(" a")).toEqual([" a", "a"]);
  for (const name of [" a", "a  ", "\u200b", "\\u0020", "C:\\users", "a\\n", "\n"]) {
    expect(searchedName(toSearchText(name))).toBe(name);
  }
});
