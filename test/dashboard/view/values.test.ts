import { expect, test } from "bun:test";
import { readAnswer } from "../../../src/base/json-parts";
import { bodyOf, editable, faultInJson, previewOf } from "../../../src/dashboard/view/values";

test("a text is edited as text, anything else as JSON, bytes not at all", () => {
  expect(editable({ value: "plain" })).toEqual({ form: "text", text: "plain" });
  expect(editable({ value: null })).toEqual({ form: "json", text: "null" });
  expect(editable({ value: { a: [1] } })?.text).toBe('{\n  "a": [\n    1\n  ]\n}');
  expect(editable({ value: new Uint8Array([0, 1, 2]) })).toBeNull();
});

test("what is shown is what is sent back, unless it is edited", () => {
  for (const value of ["plain", '"quoted"', 7, null, true, { a: "b" }, [1, "2"]]) {
    const shown = editable({ value });
    expect(shown && JSON.parse(bodyOf(shown))).toEqual(value);
  }
});

test("JSON is shown and sent back as it is stored, whatever JavaScript would make of it", () => {
  const stored = '{"2":[1.0,-0],"1":{},"a":[],"b":"{\\"x\\", [1]}","c":{"d":1e2}}';
  const { items } = readAnswer(`{"items":[{"key":"k","value":${stored},"version":1}]}`) as {
    readonly items: readonly { readonly value: unknown }[];
  };
  const shown = editable({ value: items[0]?.value });
  expect(shown?.text).toStartWith('{\n  "2": [\n    1.0,\n    -0\n  ],\n  "1": {},\n  "a": [],');
  expect(shown && bodyOf(shown).replaceAll(/\n */g, "").replaceAll('": ', '":')).toBe(stored);
});

test("the preview of bytes is their count", () => {
  expect(previewOf({ value: new Uint8Array(100) }, 10)).toBe("100 B of binary data");
});

test("a fault in JSON is told, a text without one has none", () => {
  expect(faultInJson('{"a":1}')).toBeNull();
  expect(faultInJson("{a}")).toBeString();
});

test("text that a text area would change or hide is edited as a JSON string", () => {
  for (const value of ["a\r\nb", "\u0000", "\u001b[31m", "a\u202eb", "\u0085"]) {
    const shown = editable({ value });
    expect(shown?.form).toBe("json");
    expect(shown?.text).toMatch(/^[ -~]+$/);
    expect(shown && JSON.parse(bodyOf(shown))).toBe(value);
  }
  expect(editable({ value: "a\n\tb" })?.form).toBe("text");
});

test("a preview is escaped, and marks a value that it cuts", () => {
  expect(previewOf({ value: "a\u202e\n" }, 20)).toBe('"a\\u202e\\n"');
  expect(previewOf({ value: "x".repeat(1_000_000) }, 6)).toBe('"xxxx…');
  expect(previewOf({ value: "xxxx" }, 6)).toBe('"xxxx"');
});
