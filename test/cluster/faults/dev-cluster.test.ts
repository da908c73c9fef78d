/** The local cluster across restarts, crashes of its supervisors and membership changes. */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { until } from "../../support/until";
import { eventually } from "../harness/deadline";
import { DevFolder } from "../harness/dev-folder";
import { freeDevPort } from "../harness/ports";

test("a partition survives restarts of a node and of its Procfile line, with TLS", async () => {
  await using folder = new DevFolder();
  const startLine = (id: number) =>
    folder.start(`src/balsa.sh dev run ${id} --tls --port ${folder.port}`);
  const [first, second] = [1, 2, 3].map(startLine);
  await first.prints(/ready in/);
  folder.env.BALSA_CA = "data/certs/ca.crt";
  const write = (id: number, timeout = "30s") =>
    folder.balsa(`set a b --timeout ${timeout} --endpoints ${folder.address(id)}`);
  const expectCutOff = async () => {
    await expect(write(2, "2s")).rejects.toThrow(/1 reachable|timed out/);
    const status = `status --endpoints ${folder.address(2)} || true`;
    expect(await folder.balsa(status)).toContain("1 of 3 voters reachable");
  };
  await folder.balsa("dev isolate 2");
  await folder.balsa("dev kill 2");
  await folder.balsa("dev start");
  await expectCutOff();

  // overmind stops a line by sending SIGINT to its process group.
  expect(await second.signalGroup("SIGINT")).toBe(0);
  expect(second.output()).toContain("[n2] exited 0");
  await expect(folder.balsa("dev start 2")).rejects.toThrow("n2 of the Procfile, which is stopped");
  await startLine(2).prints(/serving/);
  await expectCutOff();

  expect(await folder.balsa("dev add")).toStartWith("added node 4 at https:");
  expect(await folder.balsa("dev isolate 1 2")).toContain("from nodes 3 and 4; too few nodes");
  await folder.balsa("dev heal");
  expect(await write(2)).toStartWith("set at");
});

test("added and removed nodes outlast kill -9 of the runner, unlike a partition", async () => {
  await using folder = new DevFolder();
  await folder.run("echo a-long-password > password");
  const command = `src/balsa.sh dev --port ${folder.port}`;
  const first = folder.start(`env BALSA_ADMIN_PASSWORD_FILE=password ${command}`);
  await first.prints(/ready in/);
  await expect(folder.balsa("dev add")).rejects.toThrow("BALSA_TOKEN");
  folder.env.BALSA_TOKEN = "admin:a-long-password";
  // This is the state after an interrupted `dev add`.
  await folder.balsa(`members add 4 127.0.0.1:${folder.port + 1_003}`);
  expect(await folder.balsa("dev add")).toStartWith("added node 4");
  expect(await folder.balsa("dev add")).toStartWith("added node 5");
  await folder.balsa("members remove 1");
  await first.prints(/\[n1\] exited 0\n/);
  folder.env.BALSA_TOKEN = undefined;
  await folder.balsa("dev isolate leader");
  first.child.kill("SIGKILL");
  await first.gone();
  await expect(folder.balsa("dev heal")).rejects.toThrow("no balsa dev or npm start is running");

  const second = folder.start(command);
  await second.prints(/ready in/);
  expect(
    second
      .output()
      .match(/\d(?=\] running)/g)
      ?.sort(),
  ).toEqual(["2", "3", "4", "5"]);
  expect(await folder.balsa("dev heal")).toBe("no node is isolated");
  await expect(folder.balsa("dev start 1")).rejects.toThrow("node 1 was removed");
  await expect(folder.balsa("dev start 4")).rejects.toThrow("node 4 is already running");
  await expect(folder.balsa("dev kill 9")).rejects.toThrow("there is no node 9");
  await expect(folder.balsa("dev isolate 2 3 4 5")).rejects.toThrow("at least one node");
  await folder.balsa("dev kill 2 3 4 5");
  expect(await folder.balsa("dev start 5")).toBe("started node 5");
  expect(await second.signalGroup("SIGINT")).toBe(0);
});

test.each(["SIGINT", "SIGTERM", "SIGHUP"] as const)("%s stops every node", async (signal) => {
  await using folder = new DevFolder();
  const runner = folder.start(`src/balsa.sh dev --port ${folder.port}`);
  await runner.prints(/ready in/);
  runner.child.kill(signal);
  await runner.prints(/stopping/);
  runner.child.kill(signal);
  expect(await runner.gone()).toBe(0);
  expect(runner.output().match(/exited 0/g)).toHaveLength(3);
  expect(runner.output()).not.toMatch(/warn .*this node is stopping/);
});

test("the exit code reports failure when all nodes have died", async () => {
  await using folder = new DevFolder();
  const runner = folder.start(`env BALSA_LOG_LEVEL=loud src/balsa.sh dev --port ${folder.port}`);
  expect(await runner.gone()).toBe(1);
  expect(runner.output()).toMatch(/exited 2\. Fix the error above, .*balsa dev start \d/);
  // Nothing is left to receive a command after the last exit.
  expect(runner.output()).toEndWith("exited 2\n");
});

test("npm run node restarts a killed node beside npm start, until it is stopped", async () => {
  await using folder = new DevFolder();
  const cluster = folder.start("scripts/procfile.sh start");
  await cluster.prints(/ready in/);
  await folder.balsa("dev kill 1");
  const node = folder.start("scripts/procfile.sh node 1");
  await cluster.prints(/\[n1\] was killed.*node=1 serving/s);
  expect(await node.signalGroup("SIGINT")).toBe(0);
  await cluster.prints(/\[n1\] exited 0/);
  cluster.child.kill("SIGTERM");
  expect(await cluster.gone()).toBe(0);
});

test("npm run node exits with the code of a node that fails", async () => {
  await using folder = new DevFolder();
  const node = folder.start("env BALSA_LOG_LEVEL=loud scripts/procfile.sh node 1");
  expect(await node.gone()).toBe(2);
  expect(node.output()).toContain("[n1] exited 2");
});

test("isolate works after --port changes and after a stopped node is removed", async () => {
  await using folder = new DevFolder();
  const first = folder.start(`src/balsa.sh dev --port ${folder.port}`);
  await first.prints(/ready in/);
  const port = freeDevPort();
  await first.signalGroup("SIGINT");
  const second = folder.start(`src/balsa.sh dev --port ${port}`);
  await second.prints(/ready in/);
  folder.env.BALSA_ENDPOINTS = `127.0.0.1:${port}`;
  await folder.balsa("dev isolate 1 2");
  expect(await folder.balsa("set a b --timeout 30s")).toStartWith("set at");
  // Node 3 forwards writes until it notices that it has lost its leader.
  const status = async () => (await fetch(`http://127.0.0.1:${port + 2}/cluster/status`)).json();
  await until(async () => (await status()).leader === null, { intervalMs: 100 });
  const cutOff = folder.balsa(`set a c --timeout 2s --endpoints 127.0.0.1:${port + 2}`);
  await expect(cutOff).rejects.toThrow(/1 reachable|timed out/);
  await folder.balsa("dev kill 3");
  await folder.balsa("members remove 3");
  await folder.balsa("dev heal");
  expect(await folder.balsa("dev isolate 1")).toStartWith("isolated node 1 from node 2;");
});

test("a transfer that was interrupted on an isolated node does not happen later", async () => {
  await using folder = new DevFolder();
  await folder.start(`src/balsa.sh dev --port ${folder.port}`).prints(/ready in/);
  await folder.balsa("transfer 2");
  await folder.balsa("dev isolate 1");
  const leaderOfNode1 = async () =>
    (await (await fetch(`http://${folder.address(1)}/cluster/status`)).json()).leader;
  await eventually(
    "the loss of the leader",
    EVENT_MS_MAX,
    async () => (await leaderOfNode1()) === null || null,
  );
  const url = `http://${folder.address(1)}/v1/cluster/transfer-leadership?timeout=60s`;
  const signal = AbortSignal.timeout(3_000);
  await expect(fetch(url, { method: "POST", body: '{"to":1}', signal })).rejects.toThrow(
    "timed out",
  );
  await folder.balsa("dev heal");
  // These writes wait for the leader in node 1, like the transfer.
  for (const value of "abc") await folder.balsa(`set a ${value} --endpoints ${folder.address(1)}`);
  expect((await leaderOfNode1()).id).toBeOneOf([2, 3]);
});
