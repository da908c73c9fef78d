/** Runs the test suites of the Python etcd clients against a Balsa node. */
import { expect, test } from "bun:test";
import { requires } from "../../support/requirements";
import { withCluster } from "../harness/cluster";

const PYTHON = "/usr/bin/python3";
/** Hard-coded in the tests of etcd3gw. */
const PORT = 2379;

const PACKAGES = "python3-etcd3gw python3-etcd3 python3-tooz python3-oslotest";
const isPossible = requires(
  Bun.which(PYTHON) !== null &&
    Bun.spawnSync([PYTHON, "-c", "import etcd3gw, etcd3, tooz, oslotest, testtools"]).success,
  `the Python clients are missing (apt-get install ${PACKAGES})`,
);

/** Debian's tooz passes an argument that only its own etcd3gw class accepts. */
const RUN = `
import sys, etcd3gw
from etcd3gw.client import Etcd3Client
etcd3gw.client = Etcd3Client
from testtools.run import main
main(["run"] + sys.argv[1:], sys.stdout)
`;

async function run(url: string, ...modules: readonly string[]): Promise<readonly string[]> {
  const child = Bun.spawn([PYTHON, "-c", RUN, ...modules], {
    env: { ...process.env, TOOZ_TEST_URL: url },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const output = await new Response(child.stdout).text();
  expect(output).toMatch(/^Ran [1-9]/m);
  return output.match(/(?<=^(ERROR|FAIL): ).*/gm) ?? [];
}

const TOOZ = "tooz.tests.test_coordination";

test.skipIf(!isPossible)("etcd3gw and tooz work with Balsa", () =>
  withCluster({ size: 1, flags: ["--etcd", `127.0.0.1:${PORT}`] }, async () => {
    const gateway = ["etcd3gw.tests.test_etcd3gw", "etcd3gw.tests.test_client"];
    expect(await run("", ...gateway)).toEqual([]);
    expect(await run(`etcd3+http://127.0.0.1:${PORT}?api_version=v3`, TOOZ)).toEqual([]);
    // Debian's etcd3 lock fails in tenacity when it has to wait. It fails on etcd, too.
    const failing = `${TOOZ}.TestAPI.test_get_lock_concurrency_locking_same_lock`;
    expect(await run(`etcd3://127.0.0.1:${PORT}`, TOOZ)).toEqual([failing]);
  }),
);
