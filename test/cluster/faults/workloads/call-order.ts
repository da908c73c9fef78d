/** The concurrent calls of one client on one key take effect in order (guarantee 12). */
import { expect } from "bun:test";
import type { Cluster } from "../../harness/cluster";
import { clientOf, repeated, type Workload } from "./workload";

const CALLERS = 32;

export function callOrder(cluster: Cluster): Workload {
  const client = clientOf(cluster, 0);
  const calls = [
    ...Array(12).fill(() => client.increment("ordered")),
    () => client.update<number>("ordered", (count = 0) => count + 1),
  ];
  const wrong: string[] = [];
  let made = 0;
  const call = async () => {
    const expected = ++made;
    const [written, item] = await Promise.all([
      calls[expected % calls.length](),
      expected % 5 === 0 ? client.get("ordered") : { value: expected },
    ]);
    if (written !== expected || item?.value !== expected) {
      wrong.push(`call ${expected} wrote ${written} and read ${item?.value}`);
    }
  };
  return {
    steps: repeated(CALLERS, call),
    progress: () => made / (4 * CALLERS),
    async verify() {
      expect(wrong).toEqual([]);
      expect(await client.get("ordered")).toMatchObject({ value: made, version: made });
    },
  };
}
