/** Compares our proxy rules with Bun's. Loopback addresses are exempt, so it needs a namespace. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasPrograms, requires } from "../support/requirements";

const NAMES = ["example.test", "a.example.test", "anexample.test"];
const IPV4 = ["10.0.0.1", "10.128.0.1", "110.0.0.1"];
const IPV6 = ["fd00::1", "fd00::1:8080", "fc00:1:2:3:4:5:6:7"];
const HOSTS = [...NAMES, ...IPV4, ...IPV6.map((ip) => `[${ip}]`), "[::ffff:10.0.0.1]"];
const URLS = HOSTS.flatMap((host) => [`http://${host}`, `http://${host}:8080`]);
const VALUES = [
  ...["", "*", "a,*", "a, example.test\t10.0.0.0/8 fd00::1,"],
  ...["example.test", ".example.test", "*.example.test", "EXAMPLE.test.", "*example.test"],
  ...["example.test:8080", "example.test:80", "10.0.0.1:8080", "[fd00::1]:8080", "[fd00:0::1]:80"],
  ...["10.0.0.1", "fd00::1", "[fd00::1]", "FD00:0:0::01", "fd00::1:8080", "::ffff:10.0.0.1"],
  ...["10.0.0.0/8", "10.0.0.0/9", "10.9.9.9/8", "10.0.0.1/32", "0.0.0.0/0"],
  ...["fd00::/8", "fc00::/7", "fd00::1/128", "[fd00::]/8", "::/0", "::ffff:10.0.0.0/104"],
  // Malformed entries.
  ...["10.0.0.1/33", "fd00::1/129", "10.0.0.1/", "10/8", "10.0.0.0/8:8080", "266.0.0.0/0", "/0"],
  ...["0.0.1", ".10.0.0.1", "10.0.0.1.", "10.*", "10.1", "010.0.0.1", "[10.0.0.1]", "fd00:::1"],
  ...["example.test/8", "*:8080", ".", "fd00::1%lo", "::ffff:10.0.0.0/8"],
];

const ISOLATE = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-ec"];
const ADD_ADDRESSES = [
  "ip link set lo up",
  ...IPV4.map((ip) => `ip address add ${ip} dev lo`),
  ...IPV6.map((ip) => `ip address add ${ip} dev lo nodad`),
].join("; ");
const canIsolate =
  hasPrograms({ unshare: "util-linux", ip: "iproute2", mount: "mount" }) &&
  requires(Bun.spawnSync([...ISOLATE, ADD_ADDRESSES]).success, "no network namespaces with IPv6");

test.skipIf(!canIsolate)("excludes the same hosts from a proxy as fetch does", async () => {
  const folder = mkdtempSync(join(tmpdir(), "balsa-proxy-"));
  try {
    writeFileSync(join(folder, "hosts"), `${IPV4[0]} ${NAMES.join(" ")}\n`);
    const script = `${ADD_ADDRESSES}; mount --bind hosts /etc/hosts; exec "$0" "$@"`;
    const program = [join(import.meta.dir, "proxy-program.ts"), JSON.stringify([URLS, VALUES])];
    const child = Bun.spawn([...ISOLATE, script, process.execPath, ...program], {
      cwd: folder,
      env: { PATH: process.env.PATH },
    });
    const { byFetch, byRules } = await new Response(child.stdout).json();
    expect(await child.exited).toBe(0);
    expect(new Set(Object.values(byFetch))).toEqual(new Set(["direct", "proxy"]));
    expect(byRules).toEqual(byFetch);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
