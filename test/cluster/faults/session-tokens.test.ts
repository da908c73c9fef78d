/** Session tokens of etcd clients on real nodes, which exchange their keys in the greeting. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TEST_MS_MAX } from "../../support/timeouts";
import { until } from "../../support/until";
import { balsaCommand } from "../harness/node-process";
import { freePort } from "../harness/ports";

const ANN = { name: "ann", password: "correct horse" };

const post = (address, path, body, headers = {}) =>
  fetch(`http://${address}${path}`, { method: "POST", body: JSON.stringify(body), headers });
const signIn = async ({ etcd }) =>
  (await (await post(etcd, "/v3/auth/authenticate", ANN)).json()).token;
const read = async ({ etcd }, authorization) =>
  (await post(etcd, "/v3/kv/range", { key: "YQ==" }, { authorization })).status;

const eventuallyTrue = (isDone) =>
  until(isDone, { intervalMs: 100, retriesErrors: true, timeoutMs: TEST_MS_MAX / 2 });

test(
  "a token from any node works on every node, also after a restart",
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "balsa-sessions-"));
    const address = () => `127.0.0.1:${freePort()}`;
    const nodes = [1, 2, 3].map((id) => ({ id, api: address(), etcd: address() }));
    const cluster = nodes.map(({ id }) => `${id}=${address()}`).join();
    const start = (node) => {
      const flags = Object.entries({ ...node, cluster, data: join(folder, `${node.id}`) });
      const args = flags.flatMap(([name, value]) => [`--${name}`, `${value}`]);
      return Bun.spawn([...balsaCommand(), "serve", ...args], { stderr: "ignore" });
    };
    const stop = (child) => {
      child.kill("SIGKILL");
      return child.exited;
    };
    const awaitTokensEverywhere = async () => {
      for (const { api } of nodes)
        await eventuallyTrue(async () => (await fetch(`http://${api}/readyz`)).ok);
      for (const issuer of nodes) {
        await eventuallyTrue(async () => (await signIn(issuer)).startsWith("balsa_session."));
        const token = await signIn(issuer);
        for (const node of nodes)
          await eventuallyTrue(async () => (await read(node, token)) === 200);
      }
    };
    const children = nodes.map(start);
    try {
      const [first] = nodes;
      const account = { ...ANN, read: [""] };
      await eventuallyTrue(async () => (await post(first.api, "/v1/auth/accounts", account)).ok);
      expect((await post(first.api, "/v1/auth/enable", {})).ok).toBeTrue();
      await awaitTokensEverywhere();
      const old = await signIn(first);
      await stop(children[0]);
      children[0] = start(first);
      await awaitTokensEverywhere();
      expect(await read(first, old)).toBe(401);
    } finally {
      await Promise.all(children.map(stop));
      rmSync(folder, { recursive: true });
    }
  },
  TEST_MS_MAX,
);
