import { expect, test } from "bun:test";
import { readAtOneRevision } from "../../../src/client/keys/revision-reader";
import { BalsaError } from "../../../src/client/model/errors";

/** Reads a revision that is compacted during the first two attempts. */
async function read(options: object): Promise<number> {
  let attempts = 0;
  return readAtOneRevision({ sharedBounds: () => () => ({}) }, options, async (reader) => {
    expect(reader.revision).toBe(options.revision);
    reader.revision = 7;
    if (++attempts < 3) throw new BalsaError("compacted", { detail: "compacted" });
    return attempts;
  });
}

test("a read starts over after a compaction, unless its caller named the revision", async () => {
  expect(await read({})).toBe(3);
  await expect(read({ revision: 7 })).rejects.toMatchObject({ code: "compacted" });
});
