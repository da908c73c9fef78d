/** Gives a command a network namespace of its own, so that it shares no port with any other. */
import { spawnSync } from "node:child_process";

/**
 * Browsers and some servers consider a machine with only loopback to be offline, so the namespace
 * also gets an interface that leads nowhere. Its address is reserved for documentation.
 */
const SET_UP = `ip link set lo up
  ip link add eth0 type veth peer name eth1
  ip address add 198.51.100.1/24 dev eth0
  ip link set eth1 up
  ip link set eth0 up
  exec "$@"`;

/** The command replaces each wrapper, so it keeps the process ID and receives the signals. */
export function inOwnNetwork(command: readonly string[]): readonly string[] {
  const setUp = ["sh", "-ec", SET_UP, "sh"];
  const [user, group] = [process.getuid?.(), process.getgid?.()];
  if (user === 0) return ["unshare", "--net", ...setUp, ...command];
  // Only the setup runs as root of a user namespace. Tests must not mistake themselves for root.
  const asUser = ["unshare", `--map-user=${user}`, `--map-group=${group}`];
  return ["unshare", "--net", "--map-root-user", ...setUp, ...asUser, ...command];
}

/** Needs Linux, `unshare`, `ip`, and either root or user namespaces. */
export function canIsolateNetwork(): boolean {
  const [program = "", ...args] = inOwnNetwork(["true"]);
  return spawnSync(program, args).status === 0;
}
