/** Tests the etcd port with the gRPC libraries for C, Go and Node, and with nghttp2. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Calls } from "../../../src/api/etcd/calls";
import { GrpcError, STATUS } from "../../../src/api/grpc/calls";
import type { Listener } from "../../../src/platform/net/listener";
import { listenEtcd } from "../../../src/program/node/client-ports";
import { credentialsOf } from "../../support/certificates";
import { requires } from "../../support/requirements";

const calls: Calls = {
  "/etcdserverpb.KV/Put": async ({ value }, { metadata }) => {
    if (metadata.has("fail")) throw new GrpcError(STATUS.NOT_FOUND, "50% „a“");
    return { header: { revision: value.length } };
  },
  "/etcdserverpb.KV/Range": async ({ limit }) => ({ kvs: [{ value: new Uint8Array(limit) }] }),
  "/etcdserverpb.Watch/Watch": async function* (requests) {
    for await (const { create_request } of requests) {
      yield { watch_id: create_request?.watch_id ?? -1n, created: true };
    }
  },
};

const folder = mkdtempSync(join(tmpdir(), "balsa-grpc-"));
const authority = join(folder, "authority.pem");
const at = { host: "127.0.0.1", port: null };
/** Longer than Bun's default idle timeout. */
const QUIET_MS = 15_000;
const gateway = ({ url }: Request) =>
  new Response(url.endsWith("/quiet") ? quietly() : "the gateway");
async function* quietly(): AsyncGenerator<string> {
  yield "before";
  await Bun.sleep(QUIET_MS);
  yield " and after";
}
const ports: Listener[] = [];
const [plain, secured] = ["plain", "with TLS"];
const addresses = new Map<string, readonly string[]>();

async function run(command: readonly string[]): Promise<string> {
  const child = Bun.spawn([...command], { stdout: "pipe", stderr: "pipe" });
  const texts = [new Response(child.stdout).text(), new Response(child.stderr).text()];
  const [output = "", errors = ""] = await Promise.all(texts);
  expect({ code: await child.exited, errors }).toEqual({ code: 0, errors: expect.any(String) });
  return output + errors;
}

/** Returns whether `command` succeeds. If not, prints what to install. */
function has(what: string, install: string, ...command: readonly string[]): boolean {
  const works = Bun.which(command[0] ?? "") !== null && Bun.spawnSync([...command]).success;
  return requires(works, `${what} is missing (${install})`);
}

const hasPython = has(
  "gRPC for Python",
  "apt-get install python3-grpcio",
  "/usr/bin/python3",
  "-c",
  "import grpc",
);
const hasNode = has("gRPC for Node", "npm install", "node", "-e", 'require("@grpc/grpc-js")');
const hasH2load = has("h2load", "apt-get install nghttp2-client", "h2load", "--version");
const hasCurl = has("curl", "apt-get install curl", "curl", "--version");

beforeAll(async () => {
  ports.push(listenEtcd({ at, calls, gateway }));
  addresses.set(plain, [ports[0]?.address ?? ""]);
  const { ca, cert, key } = credentialsOf({ hosts: ["localhost"] });
  await Bun.write(authority, ca);
  const port = listenEtcd({ at, calls, gateway, certificate: { credentials: { cert, key } } });
  ports.push(port);
  addresses.set(secured, [port.address.replace("127.0.0.1", "localhost"), authority]);
});
afterAll(async () => {
  await Promise.all(ports.map((port) => port.stop(0)));
  rmSync(folder, { recursive: true });
});

const client = (name: string) => join(import.meta.dir, name);
const addressOf = (how: string) => addresses.get(how) ?? [];

for (const how of [plain, secured]) {
  describe(how, () => {
    test.skipIf(!hasPython)("serves the gRPC C library", async () => {
      await run(["/usr/bin/python3", client("grpc-client.py"), ...addressOf(how)]);
    });
    test.skipIf(!hasNode)("serves the gRPC Node library", async () => {
      await run(["node", client("grpc-client.mjs"), ...addressOf(how)]);
    });
    test.skipIf(!hasCurl)("curl reaches the gateway", async () => {
      const [address = "", ca] = addressOf(how);
      const options =
        ca === undefined ? [`http://${address}`] : ["--cacert", ca, `https://${address}`];
      expect(await run(["curl", "--silent", ...options])).toBe("the gateway");
    });
  });
}

test("an idle gateway stream outlives Bun's idle timeout", async () => {
  const response = await fetch(`http://${addressOf(plain)[0]}/quiet`);
  expect(await response.text()).toBe("before and after");
});

test.skipIf(!hasH2load)("serves every h2load call", async () => {
  const body = join(folder, "put");
  await Bun.write(body, Buffer.from("\0\0\0\0\x08\x0a\x01k\x12\x03abc", "latin1"));
  const output = await run([
    ...["h2load", "--requests=20000", "--clients=20", "--max-concurrent-streams=10"],
    ...["--header=content-type: application/grpc", `--data=${body}`],
    `http://${addressOf(plain)[0]}/etcdserverpb.KV/Put`,
  ]);
  expect(output).toContain("20000 succeeded, 0 failed, 0 errored, 0 timeout");
});
