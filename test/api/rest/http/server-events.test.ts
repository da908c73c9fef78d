import { expect, test } from "bun:test";
import { eventText } from "../../../../src/api/rest/http/server-events";

test("an event stays on one line for parsers that split at Unicode's line breaks", () => {
  const value = "Zürich\x85\\\u2028\u2029";
  const [, data] = eventText("change", JSON.stringify(value)).split(/[\n\x85\u2028\u2029]/);
  expect(JSON.parse(data.slice("data: ".length))).toBe(value);
});
