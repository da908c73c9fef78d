/** Real clients against a simulated cluster. Tests run it on Bun, on Node and in a browser. */
import { ClientNetwork, runUntilSettled, simulate, TraceHash } from "balsa/simulation";

const TEXT = "\uFEFFhello 🌍";
const utf8 = (text) => new TextEncoder().encode(text);

/** What `runScenario` must observe on every runtime. */
export const EXPECTED = {
  values: [TEXT, [0, 255, 128]],
  keys: ["app/bytes", "app/grüße"],
  etcdValue: TEXT,
  watched: ["set app/leased", "delete app/leased"],
  lockHolders: ["in", "out", "in", "out"],
  rights: ["allowed", "forbidden", "allowed", "unauthenticated"],
  internalErrors: [],
};

export async function runScenario() {
  const sim = simulate({ seed: 1, nodes: 3 });
  const trace = new TraceHash(sim.cluster);
  const internalErrors = [];
  const onInternalError = (error) => internalErrors.push(`${error.stack}`);
  const host = new ClientNetwork(sim.cluster, { onInternalError }).addHost("app");
  const leader = sim.leader();
  const observed = await runUntilSettled(sim.cluster, useCluster(sim, leader, host));
  return { observed: { ...observed, internalErrors }, traceHash: trace.value };
}

async function useCluster(sim, leader, host) {
  const client = host.createClient();
  await client.set("app/grüße", TEXT);
  await client.set("app/bytes", Uint8Array.of(0, 255, 128));
  const values = [
    (await client.get("app/grüße")).value,
    [...(await client.get("app/bytes")).value],
  ];
  const first = await client.page({ prefix: "app/", limit: 1 });
  const second = await client.page({ prefix: "app/", limit: 1, cursor: first.next_cursor });
  const keys = [...first.items, ...second.items].map(({ key }) => key);

  const range = { key: utf8("app/grüße") };
  const { kvs } = await host.etcdCall(leader, "/etcdserverpb.KV/Range", range, { timeoutMs: 2000 });
  const etcdValue = new TextDecoder("utf-8", { ignoreBOM: true }).decode(kvs[0].value);

  sim.kill(leader);
  const watched = await watchLeaseExpire(client);
  const lockHolders = [];
  const work = async () => {
    lockHolders.push("in");
    await host.sleep(100);
    lockHolders.push("out");
  };
  await Promise.all([client.lock("job", work), client.lock("job", work)]);
  return { values, keys, etcdValue, watched, lockHolders, rights: await useAccounts(client, host) };
}

async function watchLeaseExpire(client) {
  const { lease } = await client.leases.grant(2000);
  const { revision } = await client.set("app/leased", 1, { lease });
  const watched = [];
  for await (const { events } of client.watch({ prefix: "app/", from: revision })) {
    watched.push(...events.map(({ key, type }) => `${type} ${key}`));
    if (watched.length === 2) break;
  }
  return watched;
}

async function useAccounts(client, host) {
  const { administrator } = await client.accounts.enable();
  const { accounts } = host.createClient({ token: administrator.token });
  const rights = { read: ["app/"], write: ["app/"] };
  const { token } = await accounts.add({ name: "app", ...rights });
  await accounts.add({ name: "ada", password: "correct horse", ...rights });
  const trySet = (token, key) =>
    host
      .createClient({ token })
      .set(key, 1)
      .then(
        () => "allowed",
        ({ code }) => code,
      );
  return [
    await trySet(token, "app/a"),
    await trySet(token, "other/a"),
    await trySet("ada:correct horse", "app/a"),
    await trySet("ada:wrong", "app/a"),
  ];
}
