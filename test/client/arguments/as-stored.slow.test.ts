/** The slow cases of `as-stored.test.ts`. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { asStored } from "../../../src/client";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";
import { seededRandom } from "../../support/seeded-random";
import { drawCase, edit, json, LIBRARY_NAMES, toolsFor } from "../keys/schema/edits";

let balsa: TestBalsa;
beforeAll(async () => {
  balsa = await startBalsa();
});
afterAll(() => balsa.close());

test.each(LIBRARY_NAMES)(
  "with %s, update and transact store random edits exactly",
  async (name) => {
    const random = seededRandom();
    for (let round = 0; round < 70; round++) {
      const drawn = drawCase(random, name);
      const label = JSON.stringify([drawn.copy, drawn.edits, drawn.stored]);
      const change = (lists) =>
        edit(
          drawn,
          lists,
          toolsFor(drawn, drawn.stored.a[0], () => 1),
        );
      const expected = change(json(drawn.stored));
      const lists = balsa.client.namespace("lists/", { schema: asStored(drawn.schema) });
      await Promise.all(["u", "t"].map((key) => lists.set(key, drawn.stored)));
      const [returned] = await Promise.all([
        lists.update("u", change),
        lists.transact(async (tx) => tx.set("t", change((await tx.get("t")).value))),
      ]);
      const items = await balsa.client.getMany(["lists/u", "lists/t"]);
      const values = [returned, ...items.map(({ value }) => value)];
      expect(values, label).toStrictEqual([expected, expected, expected]);
    }
  },
  120_000,
);
