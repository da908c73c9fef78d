/** Avoids work of the runtime that only pays off in a long-running process. */

// Elysia starts a garbage collection whenever it compiles an application, as most API tests do.
const collectGarbage = Bun.gc;
Object.assign(Bun, { gc: (isForced?: boolean) => isForced && collectGarbage(true) });

// `npm test` turns off the last compiler tier, which costs short tests more than it saves.
// The processes that they start keep it.
delete process.env.BUN_JSC_useFTLJIT;
