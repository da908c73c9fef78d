/** Avoids work of the runtime that only pays off in a long-running process. */
import { TypeCompiler } from "@sinclair/typebox/compiler";

// Elysia starts a garbage collection whenever it compiles an application, as most API tests do.
const collectGarbage = Bun.gc;
Object.assign(Bun, { gc: (isForced?: boolean) => isForced && collectGarbage(true) });

// Each new application would compile the same schemas again. Elysia adds members to the result.
const { Compile } = TypeCompiler;
const checks = new WeakMap();
TypeCompiler.Compile = (schema, references = []) => {
  if (references.length > 0) return Compile(schema, references);
  const check = checks.getOrInsertComputed(schema, () => Compile(schema));
  return Object.assign(Object.create(Object.getPrototypeOf(check)), check);
};

// `npm test` turns off the last compiler tier. The processes that tests start keep it.
delete process.env.BUN_JSC_useFTLJIT;
