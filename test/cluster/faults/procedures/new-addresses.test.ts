/** Nodes whose flags have other addresses than their logs: copies, and outdated lists. */
import { describe, expect } from "bun:test";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually, pause } from "../../harness/deadline";
import { INSECURE, procedure, read } from "./named-cluster";
import type { Operator } from "./operator";

/** Longer than several dials and inquiries. */
const OBSERVED_MS = 3000;
const IDS = [1, 2, 3];

/** A node's address is 10.0.`network`.`id`. `networks` has that of each node in its list. */
type Networks = readonly number[];

const KINDS = {
  "--name": { label: (id: number) => "abc"[id - 1], flag: "--peers" },
  "--id": { label: (id: number) => `${id}`, flag: "--cluster" },
};

describe.concurrent.each(Object.keys(KINDS))("nodes with %s", (kind) => {
  const { flag, label } = KINDS[kind];
  const voters = IDS.map(label).join("");
  const apiOf = (id: number, network: number) => `10.0.${network}.${id}:8080`;
  const start = (operator: Operator, folder: string, id: number, networks: Networks) => {
    const list = IDS.map((each) => `${label(each)}=10.0.${networks[each - 1]}.${each}:9080`);
    const own = `--api ${apiOf(id, networks[id - 1])} --data ${folder}/${id}`;
    const command = `balsa serve ${kind} ${label(id)} ${flag} ${list.join()} ${own}`;
    operator.start(`${folder}-${id}`, `${command} --election-timeout 1s ${INSECURE}`);
  };
  const stop = (operator: Operator, folder: string, ids: readonly number[]) =>
    operator.stop(ids.map((id) => `${folder}-${id}`));
  const found = async (operator: Operator) => {
    for (const id of IDS) start(operator, "data", id, [0, 0, 0]);
    await operator.settled(apiOf(1, 0), voters);
    await operator.client(apiOf(1, 0)).set("key", "first");
  };

  for (const late of IDS) {
    procedure(`copies leave the original alone if copy ${late} is late`, async (operator) => {
      await found(operator);
      await operator.run("cp -a data copy");
      await operator.client(apiOf(1, 0)).set("key", "original");
      const early = IDS.filter((id) => id !== late);
      for (const ids of [early, early, IDS, IDS]) {
        for (const id of ids) start(operator, "copy", id, [9, 9, 9]);
        for (const id of ids) await operator.client(apiOf(id, 9)).set("key", "copy");
        await pause(OBSERVED_MS);
        await stop(operator, "copy", ids);
      }

      await operator.settled(apiOf(1, 0), voters);
      for (const id of IDS) {
        expect(await read(operator, apiOf(id, 0))).toBe("original");
        expect(operator.log(`data-${id}`)).not.toMatch(/10\.0\.9\.|moved|copied|rolled back/);
      }
    });
  }

  procedure("members find each other after several moves with outdated lists", async (operator) => {
    const awaitLinks = async (networks: Networks) => {
      for (const id of IDS) {
        await eventually(`the links of node ${id}`, EVENT_MS_MAX, async () => {
          await pause(200);
          const { members } = await operator.client(apiOf(id, networks[id - 1])).members.list();
          const metrics = await operator.run(`curl -s ${apiOf(id, networks[id - 1])}/metrics`);
          const isRecorded = members.every((member) =>
            member.peer_address.startsWith(`10.0.${networks[member.id - 1]}.`),
          );
          return (isRecorded && /^balsa_voters_reachable 3$/m.test(metrics)) || null;
        });
      }
    };
    await found(operator);
    await stop(operator, "data", IDS);
    for (const id of IDS) start(operator, "data", id, [1, 1, 1]);
    await awaitLinks([1, 1, 1]);

    // Node 3 moves, and then node 1, whose list still has the former address of node 3.
    const lists = { 1: [2, 1, 1], 2: [1, 1, 1], 3: [1, 1, 2] };
    await stop(operator, "data", [3]);
    start(operator, "data", 3, lists[3]);
    await awaitLinks([1, 1, 2]);
    await stop(operator, "data", [1]);
    start(operator, "data", 1, lists[1]);
    await awaitLinks([2, 1, 2]);

    await stop(operator, "data", IDS);
    for (const id of IDS) start(operator, "data", id, lists[id]);
    await awaitLinks([2, 1, 2]);
    await stop(operator, "data", [2]);
    await operator.client(apiOf(1, 2)).set("key", "without node 2");
    expect(await read(operator, apiOf(3, 2))).toBe("without node 2");
  });
});
