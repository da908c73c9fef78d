/**
 * Runs etcd's end-to-end tests, as packaged by Debian, against Balsa nodes. Each test runs in its
 * own process, so that a failure cannot affect the next test.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { chmodSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasPrograms, requires } from "../../../support/requirements";
import { balsa } from "../../harness/command";
import { EXECUTABLE } from "../../harness/executable";

const GOPATH = "/usr/share/gocode";
const SOURCES = `${GOPATH}/src/go.etcd.io/etcd/tests/e2e`;
/** The common name that the tests expect in their client certificate. */
const CLIENT = "example.com";
const TEST_MS_MAX = 120_000;
/**
 * The short mode skips no test. It only turns off the search for leaked goroutines in the test
 * program itself, which can fail after a test has passed if one of them has not ended yet.
 */
const SHORT_MODE = "-test.short";

/** The first pattern that matches a test gives the reason for skipping it. */
const SKIPPED: readonly (readonly [pattern: RegExp, reason: string])[] = [
  [/CRL/, "there are no lists of revoked certificates: an account is removed instead"],
  [/CipherSuites/, "cipher suites are no setting"],
  [/Migrate/, "there is no data of etcd's second version"],
  [/Alarm/, "it fills a quota of a few pages on disk, and the quota here applies to memory"],
  [/GetFormat/, "it compares the number of etcd's own test cluster"],
  [/CtlV3Version/, "it checks the version of etcdctl, which may be newer than the tests"],
  [/ReachLimit/, "the number of streams is no setting"],
];

const folder = mkdtempSync(join(tmpdir(), "balsa-suite-"));
const program = join(folder, "e2e.test");
const isPossible =
  hasPrograms({ go: "golang-go", etcdctl: "etcd-client", curl: "curl" }) &&
  requires(
    await Bun.file(`${SOURCES}/main_test.go`).exists(),
    "etcd's tests are missing (apt-get install golang-etcd-server-dev)",
  );

/** Builds the suite and returns the names of its tests. */
async function namesOfTests(): Promise<readonly string[]> {
  const build = Bun.spawn(["go", "test", "-c", "-o", program, "."], {
    cwd: SOURCES,
    env: { ...process.env, GO111MODULE: "off", GOPATH, GOCACHE: join(folder, "cache") },
    stdio: ["ignore", "ignore", "inherit"],
  });
  if ((await build.exited) !== 0) throw new Error("etcd's tests cannot be built");
  const list = Bun.spawnSync([program, "-test.list", "CtlV3|V3Curl|Issue6361"]);
  return `${list.stdout}`.trim().split("\n");
}
const names = isPossible ? await namesOfTests() : [];

beforeAll(async () => {
  // The certificates that come with the tests have expired.
  const nodes = [1, 2, 3, 4, 5].map((id) => `${id}=localhost,${id}=127.0.0.1`);
  const clients = ["--client", CLIENT, "--client", "root"];
  const made = await balsa([], ["certs", ...nodes, "--out", folder, ...clients]);
  expect(made).toMatchObject({ code: 0 });
  for (const name of ["server", "server3"]) {
    symlinkSync(`${CLIENT}.crt`, join(folder, `${name}.crt`));
    symlinkSync(`${CLIENT}.key`, join(folder, `${name}.key.insecure`));
  }
  // One test uses this file both as root's certificate and as the CA.
  const chain = ["root.crt", "ca.crt"].map((name) => readFileSync(join(folder, name), "utf8"));
  writeFileSync(join(folder, "CommonName-root.crt"), chain.join(""));
  symlinkSync("root.key", join(folder, "CommonName-root.key"));
  const etcd = join(folder, "etcd");
  const shim = `${process.execPath} ${import.meta.dir}/etcd.ts`;
  writeFileSync(etcd, `#!/bin/sh\nBALSA_TEST_EXECUTABLE="${EXECUTABLE}" exec ${shim} "$@"\n`);
  chmodSync(etcd, 0o755);
  const etcdctl = Bun.which("etcdctl");
  if (etcdctl !== null) symlinkSync(etcdctl, join(folder, "etcdctl"));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe.skipIf(!isPossible)("etcd's end-to-end tests", () => {
  for (const name of names) {
    const [, reason] = SKIPPED.find(([pattern]) => pattern.test(name)) ?? [];
    test.skipIf(!requires(reason === undefined, `${name} does not apply: ${reason}`))(
      name,
      async () => {
        const folders = ["-bin-dir", folder, "-cert-dir", folder];
        const run = Bun.spawn([program, ...folders, SHORT_MODE, "-test.run", `^${name}$`], {
          cwd: folder,
          stdio: ["ignore", "pipe", "pipe"],
          timeout: TEST_MS_MAX,
        });
        const texts = [run.stdout, run.stderr].map((stream) => new Response(stream).text());
        const output = (await Promise.all(texts)).join("");
        expect({ code: await run.exited, output }).toEqual({ code: 0, output: expect.any(String) });
      },
    );
  }
});
