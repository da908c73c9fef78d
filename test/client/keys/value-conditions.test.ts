import { expect, test } from "bun:test";
import { JsonText } from "../../../src/client";
import { COMPARED_JSON_BYTES_MAX } from "../../../src/model/limits";
import { startBalsa } from "../../../src/simulation/testing";

/** A transaction without writes bypasses the log, so both kinds are tried. */
const BRANCHES = [[], [{ delete: "other" }]];

test("conditions compare what values mean", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const python = new JsonText('{"name":"Zo\\u00eb","price":10.0}');
  const cases = [
    [python, { value: { price: 10, name: "Zoë" } }, true],
    [python, { ne: { value: { price: 10, name: "Zoë" } } }, false],
    [python, { value: { price: 10, name: "Zoe" } }, false],
    [[1, 2], { value: [2, 1] }, false],
    ["1.0", { value: 1 }, false],
    [2 ** 53, { value: "9007199254740993" }, false],
    [["\uFFFD"], { value: Uint8Array.of(0x5b, 0x22, 0xff, 0x22, 0x5d) }, false],
    [9, { lt: { value: 10 } }, true],
    [5e-7, { gt: { value: 1 } }, false],
    ["007\n", { gt: { value: 6.5 } }, true],
    ["9007199254740993", { gt: { value: 2 ** 53 } }, true],
    ["1".repeat(129), { gt: { value: 0 } }, false],
    [null, { gt: { value: 0 } }, false],
    [null, { lt: { value: 0 } }, false],
    ["9", { gt: { value: "10" } }, true],
  ];
  for (const [stored, condition, expected] of cases) {
    await client.set("k", stored);
    for (const then of BRANCHES) {
      for (const span of [{ key: "k" }, { prefix: "k" }]) {
        const { succeeded } = await client.txn({ if: [{ ...span, ...condition }], then });
        expect([stored, condition, succeeded]).toEqual([stored, condition, expected]);
      }
    }
  }
});

test("a transaction that would parse too much JSON is refused", async () => {
  await using balsa = await startBalsa({ nodes: 1 });
  const { client } = balsa;
  const bytes = COMPARED_JSON_BYTES_MAX / 32;
  const document = (letter: string) => [letter.repeat(bytes - 4)];
  await client.set("k", document("a"));
  const differs = { key: "k", ne: { value: [" ".repeat(bytes / 8)] } };
  await client.set("k2", document("b"));
  const onBoth = { prefix: "k", ne: differs.ne };
  for (const then of BRANCHES) {
    expect(await client.txn({ if: Array(16).fill(onBoth), then })).toHaveProperty(
      "succeeded",
      true,
    );
    await expect(
      client.txn({ if: [...Array(16).fill(onBoth), differs], then }),
    ).rejects.toMatchObject({
      code: "too_large",
      facts: { limit: COMPARED_JSON_BYTES_MAX, outcome: "not_applied" },
    });
  }
});
