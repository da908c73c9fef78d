/** Tests Patroni failover of two PostgreSQL nodes on Balsa, and on etcd for comparison. */
import { expect, test } from "bun:test";
import { hasPrograms, requires } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { type PatroniNode, patroniPair } from "./patroni";
import { onBalsa, onEtcd, type Store } from "./programs";

const hasPatroni =
  hasPrograms({ patroni: "patroni", pg_ctlcluster: "postgresql-15" }) &&
  // Debian's package is content with the driver for any one store.
  requires(
    Bun.spawnSync(["/usr/bin/python3", "-c", "import etcd"]).success,
    "Patroni's driver for etcd is missing (apt-get install python3-etcd)",
  );
const hasEtcd = hasPrograms({ etcd: "etcd-server" });
/** How long PostgreSQL is monitored after the store's leader is killed. */
const WATCHED_MS = 25_000;

/** Kills the primary, kills the store's leader, and performs a switchover. */
async function play(one: PatroniNode, two: PatroniNode, killLeader: () => Promise<void>) {
  one.start();
  await one.becomes("primary");
  two.start();
  await two.becomes("replica");
  await one.query("create table kept (number int)");
  await one.query("insert into kept values (1)");
  // Replication is asynchronous.
  await eventually("the replica to have it", EVENT_MS_MAX, async () =>
    (await two.query("select count(*) from kept")) === "1" ? true : null,
  );

  await one.kill();
  const failoverMs = await two.becomes("primary");
  expect(await two.query("select number from kept")).toBe("1");
  one.start();
  await one.becomes("replica");

  await killLeader();
  const endMs = performance.now() + WATCHED_MS;
  let written = 1;
  while (performance.now() < endMs) {
    expect(await two.is("primary")).toBeTrue();
    await two.query(`insert into kept values (${++written})`);
    await Bun.sleep(100);
  }

  const startMs = performance.now();
  await two.switchoverTo(one);
  await one.becomes("primary");
  const switchoverMs = performance.now() - startMs;
  expect(await one.query("select count(*) from kept")).toBe(`${written}`);
  return `failover ${Math.round(failoverMs)} ms, switchover ${Math.round(switchoverMs)} ms`;
}

async function playOn({ killLeader, name, ports }: Store): Promise<void> {
  const { dispose, one, two } = patroniPair(ports.map((port) => `127.0.0.1:${port}`));
  try {
    console.log(`Patroni on ${name}: ${await play(one, two, killLeader)}`);
  } catch (error) {
    console.error(`── one\n${one.log()}\n── two\n${two.log()}`);
    throw error;
  } finally {
    await dispose();
  }
}

test.concurrent.skipIf(!hasPatroni)(
  "PostgreSQL fails over, switches over, and does not notice that Balsa's leader dies",
  () => onBalsa(playOn),
);

test.concurrent.skipIf(!hasPatroni || !hasEtcd)("Patroni passes the same test on etcd", () =>
  onEtcd(playOn),
);
