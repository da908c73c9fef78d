/** Free ports for nodes. */

/** Below the kernel's ephemeral port range, so that no outgoing connection takes a port first. */
const PORT_MIN = 20_000;
const PORT_MAX = 32_000;
const TRIES_MAX = 1_000;

const handedOut = new Set<number>();

const isFree = (port: number) => {
  try {
    Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } }).stop(true);
    return true;
  } catch {
    return false;
  }
};

/**
 * Returns a base port for `balsa dev`, which uses consecutive ports and as many 1,000 above them.
 * It allows for six nodes.
 */
export function freeDevPort(): number {
  const port = freePort();
  const all = [0, 1, 2, 3, 4, 5].flatMap((above) => [port + above, port + above + 1_000]);
  return all.every((each) => each < PORT_MAX && isFree(each)) ? port : freeDevPort();
}

/** Returns an unused port. It never returns the same port twice. */
export function freePort(): number {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const port = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN));
    if (handedOut.has(port) || !isFree(port)) continue;
    handedOut.add(port);
    return port;
  }
  throw new Error(`no free port between ${PORT_MIN} and ${PORT_MAX}`);
}
