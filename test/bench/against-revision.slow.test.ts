/** `npm run bench -- --against COMMIT`: the other revision's files. */
import { describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { projectRoot, withRevision } from "../../bench/revision";
import { requires } from "../support/requirements";

const isCheckout = requires(existsSync(join(projectRoot, ".git")), "not a Git checkout");

describe("withRevision", () => {
  test.if(isCheckout)("checks a revision out and removes it afterwards", async () => {
    const folder = await withRevision("HEAD", async (root) => {
      expect(existsSync(join(root, "src/main.ts"))).toBe(true);
      return root;
    });
    expect(existsSync(folder)).toBe(false);
  });
  test.if(isCheckout)("throws an error that names an unknown revision", () => {
    expect(withRevision("no-such-revision", async () => {})).rejects.toThrow("no-such-revision");
  });
});
