import { expect, test } from "bun:test";
import { parseResponseJson } from "../../../../src/base/json/parts";
import {
  findJsonError,
  formatPreview,
  toEditableValue,
  toRequestBody,
} from "../../../../src/ui/dashboard/view/values";

test("edits strings as text and other values as JSON, and does not edit binary values", () => {
  expect(toEditableValue({ value: "plain" })).toEqual({ form: "text", text: "plain" });
  expect(toEditableValue({ value: null })).toEqual({ form: "json", text: "null" });
  expect(toEditableValue({ value: { a: [1] } })?.text).toBe('{\n  "a": [\n    1\n  ]\n}');
  expect(toEditableValue({ value: new Uint8Array([0, 1, 2]) })).toBeNull();
});

test("saves an unedited value unchanged", () => {
  for (const value of ["plain", '"quoted"', 7, null, true, { a: "b" }, [1, "2"]]) {
    const shown = toEditableValue({ value });
    expect(shown && JSON.parse(toRequestBody(shown))).toEqual(value);
  }
});

test("displays and saves stored JSON without reserializing it", () => {
  const stored = '{"2":[1.0,-0],"1":{},"a":[],"b":"{\\"x\\", [1]}","c":{"d":1e2}}';
  const { items } = parseResponseJson(`{"items":[{"key":"k","value":${stored},"version":1}]}`) as {
    readonly items: readonly { readonly value: unknown }[];
  };
  const shown = toEditableValue({ value: items[0]?.value });
  expect(shown?.text).toStartWith('{\n  "2": [\n    1.0,\n    -0\n  ],\n  "1": {},\n  "a": [],');
  expect(shown && toRequestBody(shown).replaceAll(/\n */g, "").replaceAll('": ', '":')).toBe(
    stored,
  );
});

test("previews a binary value as its size", () => {
  expect(formatPreview({ value: new Uint8Array(100) }, 10)).toBe("100 bytes of binary data");
});

test("reports a JSON syntax error, and null for valid JSON", () => {
  expect(findJsonError('{"a":1}')).toBeNull();
  expect(findJsonError("{a}")).toBeString();
});

test("text that a text area would change or hide is edited as a JSON string", () => {
  for (const value of ["a\r\nb", "\u0000", "\u001b[31m", "a\u202eb", "\u0085"]) {
    const shown = toEditableValue({ value });
    expect(shown?.form).toBe("json");
    expect(shown?.text).toMatch(/^[ -~]+$/);
    expect(shown && JSON.parse(toRequestBody(shown))).toBe(value);
  }
  expect(toEditableValue({ value: "a\n\tb" })?.form).toBe("text");
});

test("escapes a preview and marks truncation", () => {
  expect(formatPreview({ value: "a\u202e\n" }, 20)).toBe('"a\\u202e\\n"');
  expect(formatPreview({ value: "x".repeat(1_000_000) }, 6)).toBe('"xxxx…');
  expect(formatPreview({ value: "xxxx" }, 6)).toBe('"xxxx"');
});
