/** Runs the commands that the local cluster's messages advise, exactly as they are printed. */
import { expect, test } from "bun:test";
import { readPage } from "../../support/markdown";
import { hasPrograms } from "../../support/requirements";
import { DevFolder } from "../harness/dev-folder";

const hasTools = hasPrograms({ foreman: "ruby-foreman", npm: "npm", ps: "procps" });

/** A folder in which only the advised flags can lead a command to the cluster. */
function bareFolder() {
  const folder = new DevFolder();
  folder.env.BALSA_ENDPOINTS = undefined;
  return folder;
}

const occupy = (port: number) => Bun.listen({ port, hostname: "127.0.0.1", socket: { data() {} } });
const adviceIn = (text: string) => /(?:with|run): (.*)/.exec(text)[1];
const adviceOf = (failing: Promise<string>) =>
  failing.then(
    (output) => expect.unreachable(output),
    ({ message }) => adviceIn(message),
  );

test.skipIf(!hasTools)("npm start: a swallowed flag, ports in use, a second start", async () => {
  await using folder = bareFolder();
  folder.resetProcfile();
  using _api = occupy(folder.port);
  const withDashes = await adviceOf(folder.run(`npm start --port ${folder.port}`));
  const otherPorts = await adviceOf(folder.run(withDashes));
  const cluster = folder.start(otherPorts);
  await cluster.prints(/ready in/);
  await folder.balsa("dev kill 2");
  expect(await folder.run(await adviceOf(folder.run(otherPorts)))).toBe("started node 2");
  await cluster.signalGroup("SIGINT");

  // The nodes now have data, which ties them to their peer ports.
  using _peer = occupy(Number(/--port (\d+)/.exec(otherPorts)[1]) + 1_000);
  const otherData = await adviceOf(folder.run(otherPorts));
  expect(otherData).toContain("--data");
  await folder.start(otherData).prints(/ready in/);
});

test.skipIf(!hasTools)("balsa dev: next steps with --data, --port and --tls", async () => {
  await using folder = bareFolder();
  const cluster = folder.start(`src/balsa.sh dev --tls --data "my data" --port ${folder.port}`);
  await cluster.prints(/ready in/);
  const dev = (args: string) => folder.balsa(`dev ${args} --data "my data" 2>&1`);
  const [, status, start] = /next: (.*) shows the leader; (.*) undoes/.exec(await dev("kill 2"));
  const [, restart] = await cluster.prints(/Start it again with: (.*)\n/);
  expect(restart).toBe(start.replace("dev start", "dev start 2"));
  expect(await folder.run(start)).toBe("started node 2");
  expect(await folder.run(status)).toContain("of 3 voters reachable");
  const [, heal] = /partition; (.*) removes it/.exec(await dev("isolate 3"));
  expect(await folder.run(heal)).toStartWith("reconnected node 3");

  await dev("kill 2");
  await folder.run("rm -r 'my data/2'");
  const replace = await adviceOf(folder.run(restart));
  expect(await folder.run(replace)).toContain("added node 4");

  await dev("kill 4");
  await folder.run("rm -r 'my data/4'");
  const replaceAdded = await adviceOf(folder.run(start));
  expect(await adviceOf(folder.run(`${start} 4`))).toBe(replaceAdded);
  expect(await folder.run(replaceAdded)).toContain("added node 5");
  expect(await folder.run(start)).toBe("all nodes are already running");
});

test.skipIf(!hasTools)("npm start: every flag that npm keeps is reported", async () => {
  await using folder = bareFolder();
  folder.resetProcfile();
  const advice = (flags: string) => adviceOf(folder.run(`npm start ${flags}`));
  expect(await advice(`--port=${folder.port}`)).toBe(`npm start -- --port='${folder.port}'`);
  expect(await advice(`--data other --tls -- --port ${folder.port}`)).toBe(
    `npm start -- --tls --data other --port ${folder.port}`,
  );
});

test.skipIf(!hasTools)("a command without a cluster advises a command that exists", async () => {
  await using folder = bareFolder();
  const advice = await adviceOf(folder.balsa(`status --endpoints ${folder.port}`));
  await folder.start(`${advice} --port ${folder.port}`).prints(/ready in/);
});

test.skipIf(!hasTools)("foreman: a port in use, and a node whose folder was deleted", async () => {
  await using folder = bareFolder();
  const taken = occupy(folder.port + 1);
  const refused = folder.start("foreman start");
  await refused.gone();
  taken.stop(true);
  // The other two nodes may have stored the old ports.
  const moved = folder.start(adviceIn(refused.output()));
  await moved.prints(/ready in/);
  await moved.signalGroup("SIGINT");
  await folder.run("rm -rf data");

  const first = folder.start("foreman start");
  await first.prints(/ready in/);
  await first.signalGroup("SIGINT");
  await folder.run("rm -r data/2");
  const second = folder.start("foreman start");
  const [, replace] = await second.prints(/replace the node with: (.*)\n/);
  expect(await folder.run(replace)).toContain("added node 4");
  await second.prints(/ready in/);
  await second.signalGroup("SIGINT");
});

test.skipIf(!hasTools)("the manual's second cluster, troubleshooting and reset", async () => {
  const page = readPage("docs/operations/local-cluster.md");
  await using folder = bareFolder();
  folder.resetProcfile();
  const start = /^npm start -- --port .*/m.exec(page)[0].replace(/\d+/, `${folder.port}`);
  const endpoints = `--endpoints ${folder.address(1)}`;
  const expectListed = async (failing: Promise<string>, text: string) => {
    expect(page).toContain(text);
    await expect(failing).rejects.toThrow(text);
  };
  const cluster = folder.start(start);
  await cluster.prints(/ready in [\d.]+ s: dashboard http/);
  await folder.balsa(`set key value ${endpoints}`);
  await expectListed(folder.run(start), "are already running");
  await expectListed(folder.balsa("dev heal"), "no balsa dev or npm start is running");
  await cluster.signalGroup("SIGINT");

  await folder.run(/^rm .*/m.exec(page)[0]);
  await folder.start(start).prints(/ready in/);
  expect(await folder.balsa(`list ${endpoints}`)).toBe("");
});
