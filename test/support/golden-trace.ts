import { expect } from "bun:test";

/** Compares `text` with the file at `path`. With `UPDATE_TRACES=1`, it rewrites the file first. */
export async function expectGoldenTrace(path: string, text: string): Promise<void> {
  if (process.env.UPDATE_TRACES === "1") await Bun.write(path, text);
  expect(text).toBe(await Bun.file(path).text());
}
