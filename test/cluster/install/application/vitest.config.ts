/** Bun would run files named `*.test.ts`. The timeout allows for a busy machine. */
export default { test: { include: ["**/*.check.ts"], testTimeout: 120_000 } };
