/**
 * The web APIs that jsdom hides from a test. If the global object lacks them, they come from the
 * realm of Node in which the test runner started. The global object is left unchanged.
 */

type WebGlobals = Pick<
  typeof globalThis,
  "ReadableStream" | "structuredClone" | "TextDecoder" | "TextEncoder"
>;

interface NodeGlobals {
  readonly process?: {
    getBuiltinModule?(name: "vm"): { runInThisContext(code: "globalThis"): WebGlobals };
  };
}

function find<Name extends keyof WebGlobals>(name: Name): WebGlobals[Name] {
  const own: WebGlobals = globalThis;
  if (own[name] !== undefined) return own[name];
  const vm = (globalThis as NodeGlobals).process?.getBuiltinModule?.("vm");
  return (vm?.runInThisContext("globalThis") ?? own)[name];
}

export const web: WebGlobals = {
  ReadableStream: find("ReadableStream"),
  // Browsers reject a call whose `this` is another object.
  structuredClone: (value) => find("structuredClone")(value),
  TextDecoder: find("TextDecoder"),
  TextEncoder: find("TextEncoder"),
};
