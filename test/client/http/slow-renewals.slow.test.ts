/** Runs the bundled client against endpoints that respond to renewals late. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { bundleForNode } from "../../../bench/fleet/fleet";
import { projectRoot } from "../../architecture/source";
import { credentialsOf } from "../../support/certificates";
import { hasPrograms } from "../../support/requirements";

const runtimes = [process.execPath, ...(hasPrograms({ node: "nodejs" }) ? ["node"] : [])];

test("on Node and Bun, the connection of a slow renewal serves the next one", async () => {
  using cleanup = new DisposableStack();
  const bundle = await bundleForNode(join(projectRoot, "src/client/index.ts"), cleanup);
  const program = join(import.meta.dir, "slow-renewals-program.mjs");
  const credentials = JSON.stringify(credentialsOf({ hosts: ["127.0.0.1"] }));
  const runOn = async (runtime: string) => {
    const child = Bun.spawn([runtime, program, bundle, credentials], { stderr: "pipe" });
    cleanup.defer(() => child.kill());
    expect(await child.stderr.text(), runtime).toBe("");
    expect(await child.stdout.json(), runtime).toEqual({
      // The endpoints may be balancers, so a connection that is late again is replaced.
      withTls: [0, 0, 1],
      withoutTls: [0, 0, 1],
      singleEndpoint: [0, 1, 2],
      afterTimelyResponse: [0, 0],
      inCrowd: [0, 0, 0],
      frozenNode: [false, true, true, true],
    });
  };
  await Promise.all(runtimes.map(runOn));
});
