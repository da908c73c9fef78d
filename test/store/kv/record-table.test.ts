import { expect, test } from "bun:test";
import { RecordTable } from "../../../src/store/kv/record-table";
import { seededRandom } from "../../support/seeded-random";

test("RecordTable keeps records apart, reuses their numbers and frees empty pages", () => {
  const { below } = seededRandom("record table");
  const table = new RecordTable(2);
  const pageBytes = table.byteLength;
  const records: number[] = [];
  const freeOne = () => {
    const [record] = records.splice(below(records.length), 1);
    expect([table.get(record, 0), table.get(record, 1)]).toEqual([record, -record]);
    table.free(record);
    expect(table.get(record, 0)).toBe(0);
  };
  for (let round = 0; round < 3; round++) {
    while (records.length < 3000) {
      const record = table.allocate();
      expect([record > 0, table.get(record, 0), table.get(record, 1)]).toEqual([true, 0, 0]);
      table.set(record, 0, record);
      table.set(record, 1, -record);
      records.push(record);
      if (below(4) === 0) freeOne();
    }
    expect(table.byteLength).toBeLessThanOrEqual(6 * pageBytes);
    expect(table.last).toBeLessThan(6 * 512);
    while (records.length > 0) freeOne();
    // The page of the reserved record 0 stays, and so does the one that receives new records.
    expect(table.byteLength).toBeLessThanOrEqual(2 * pageBytes);
  }
});
