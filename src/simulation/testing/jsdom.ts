/**
 * Gives jsdom the classes that it lacks and a node needs. They must be global, because Elysia
 * compiles its routes from source text. In other environments, this does nothing.
 */
import { outerRealm } from "../../base/web-globals";

const NAMES = [
  "ByteLengthQueuingStrategy",
  "ReadableStream",
  "Response",
  "structuredClone",
  "TextDecoder",
  "TextEncoder",
  "TransformStream",
] as const;

for (const name of NAMES) {
  if (globalThis[name] === undefined) Object.assign(globalThis, { [name]: outerRealm()[name] });
}

if (globalThis.Request === undefined) {
  /** Keeps the caller's signal, because Node and jsdom reject each other's signals. */
  class JsdomRequest extends outerRealm().Request {
    constructor(input: string, init: RequestInit = {}) {
      const get = (_: object, name: PropertyKey) =>
        name === "signal" ? null : Reflect.get(init, name);
      // `init` can be a request, whose fields a spread would not copy.
      super(input, new Proxy(init, { get }));
      Object.defineProperty(this, "signal", { value: init.signal ?? new AbortController().signal });
    }
  }
  Object.assign(globalThis, { Request: JsdomRequest });
}
