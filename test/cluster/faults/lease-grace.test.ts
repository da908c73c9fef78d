/** Leases get a grace after an outage of real processes, however many of them there are. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { LEASES_MAX } from "../../../src/model/limits";
import { bulkKey } from "../harness/bulk";
import { STEADY_LEADER, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { foundedWith } from "../harness/founding-data";
import { sized } from "../harness/size";
import { endpointsOf } from "../harness/steady-writes";
import { isTimed } from "../harness/timing";

const LEASES = isTimed ? sized(20_000, LEASES_MAX) : 2_000;
const GRACE = `${sized(15, 60)}s`;
const WAIT_MS = sized(60_000, 240_000);

test(
  "a grace keeps all overdue leases, is reported, and causes no election",
  () => {
    const data = { keys: LEASES, valueBytes: 8, leaseTtlMs: 2000 };
    const options = foundedWith(data, ["--lease-grace", GRACE, ...STEADY_LEADER]);
    return withCluster(options, async (cluster) => {
      const leader = await cluster.leader();
      const { term } = await cluster.self(leader);
      const client = createClient({ endpoints: endpointsOf([leader]), timeoutMs: WAIT_MS });
      const fact = await eventually("all leases to be spared", WAIT_MS, async () => {
        const { facts } = await client.inspection.why();
        return facts.find(({ numbers }) => numbers.spared === LEASES) ?? null;
      });
      expect(fact).toMatchObject({ about: "leases", ok: true });
      await client.leases.renew((await client.get(bulkKey(0))).lease);

      await eventually("the leases to expire", WAIT_MS, async () =>
        (await client.leases.list()).items.length === 0 ? true : null,
      );
      expect(leader.log()).toContain("lease grace started");
      expect(leader.log()).toMatch(new RegExp(`lease grace ended.*${LEASES}.*renewed\\W+1\\b`));
      if (isTimed) expect((await cluster.self(leader)).term).toBe(term);
    });
  },
  3 * WAIT_MS,
);
