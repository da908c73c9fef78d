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
    getBuiltinModule?(name: "vm"): { runInThisContext(code: "globalThis"): typeof globalThis };
  };
}

/** Returns the global object of the realm in which Node started, or else the current one. */
export function outerRealm(): typeof globalThis {
  const vm = (globalThis as NodeGlobals).process?.getBuiltinModule?.("vm");
  return vm?.runInThisContext("globalThis") ?? globalThis;
}

function find<Name extends keyof WebGlobals>(name: Name): WebGlobals[Name] {
  const own: WebGlobals = globalThis;
  return own[name] ?? outerRealm()[name];
}

export const web: WebGlobals = {
  ReadableStream: find("ReadableStream"),
  // Browsers reject a call whose `this` is another object.
  structuredClone: (value) => find("structuredClone")(value),
  TextDecoder: find("TextDecoder"),
  TextEncoder: find("TextEncoder"),
};
