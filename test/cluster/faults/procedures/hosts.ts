/** Gives each host of a procedure a network namespace of its own, joined by a bridge. */
import { readlinkSync } from "node:fs";
import { until } from "../../../support/until";
import type { Operator } from "./operator";

const networkOf = (pid: number | "self") => readlinkSync(`/proc/${pid}/ns/net`);

/** Returns the prefix that runs a command on each host. The test itself is at 10.0.0.100. */
export async function createHosts(operator: Operator, addresses: readonly string[]) {
  await operator.run(`ip address del 10.0.0.1/16 dev lo
    ip link add hosts type bridge; ip address add 10.0.0.100/24 dev hosts; ip link set hosts up`);
  const prefixes: Record<string, string> = {};
  for (const [at, address] of addresses.entries()) {
    const pid = operator.start(`host-${address}`, "unshare --net sleep 3600");
    await until(() => networkOf(pid) !== networkOf("self"));
    const on = `nsenter --target ${pid} --net`;
    await operator.run(`ip link add host${at} type veth peer name eth0 netns ${pid}
      ip link set host${at} master hosts up
      ${on} ip address add ${address}/24 dev eth0
      ${on} sh -ec 'ip link set lo up; ip link set eth0 up'`);
    prefixes[address] = on;
  }
  return prefixes;
}
