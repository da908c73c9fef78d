/**
 * Counts how many `etcdctl watch` processes survive a fault, on Balsa and on etcd. Go's client ends
 * a watch for good on some errors, and signs in again on others.
 */
import { expect, test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX, realMs } from "../../support/timeouts";
import { eventually, pause } from "../harness/deadline";
import { onBalsa, onEtcd, type Store, untilHealthy } from "./programs";

const isPossible = hasPrograms({ etcd: "etcd-server", etcdctl: "etcd-client" });
const WATCHERS = 6;
/** Long enough for the watchers to reconnect to the first node while it has no quorum. */
const HEAD_START_MS = 3_000;
/** A watch that still runs, but has not printed a change by then, has stalled. */
const RESUME_MS_MAX = 30_000;
const MEMBERS = [0, 1, 2];

const FAULTS: Record<string, (store: Store, login: readonly string[]) => Promise<void>> = {
  "full restart": async (store) => {
    await Promise.all(MEMBERS.map(store.stop));
    store.start(0);
    await pause(HEAD_START_MS);
    for (const at of MEMBERS) store.start(at);
  },
  "rolling restart": async (store) => {
    for (const at of MEMBERS) {
      await store.stop(at);
      store.start(at);
      await untilHealthy(store.ports);
    }
  },
  "killed leader": async (store, login) => {
    const command = etcdctl(store.ports, [...login, "endpoint", "status", "-w", "json"]);
    const statuses = await Bun.$`${command}`.quiet().json();
    const { Endpoint } = statuses.find(({ Status }) => Status.leader === Status.header.member_id);
    await store.kill(store.ports.findIndex((port) => Endpoint.endsWith(`:${port}`)));
  },
};

const etcdctl = (ports: readonly number[], words: readonly string[]) => [
  ...["etcdctl", "--endpoints", ports.map((port) => `127.0.0.1:${port}`).join()],
  ...words,
];

class Watcher {
  output = "";
  readonly process: Bun.Subprocess<"ignore", "pipe", "pipe">;
  readonly errors: Promise<string>;

  constructor(command: string[]) {
    this.process = Bun.spawn(command, { stdio: ["ignore", "pipe", "pipe"] });
    this.errors = this.process.stderr.text();
    void this.#read();
  }

  async #read(): Promise<void> {
    for await (const chunk of this.process.stdout) this.output += Buffer.from(chunk);
  }
}

/** Returns how many watchers print a change after the fault. */
async function countSurvivors(store: Store, fault: string, login: readonly string[]) {
  const command = (...words: string[]) => etcdctl(store.ports, [...login, ...words]);
  const start = () => new Watcher(command("watch", "key"));
  const watchers = Array.from({ length: WATCHERS }, start);
  /** Writes the value until each watcher has printed it or has exited. */
  const deliver = async (value: string, msMax: number) => {
    const endMs = performance.now() + msMax;
    const hasValue = ({ output }: Watcher) => output.includes(value);
    const isWaiting = (one: Watcher) => !hasValue(one) && one.process.exitCode === null;
    while (watchers.some(isWaiting) && performance.now() < endMs) {
      await Bun.$`${command(`--command-timeout=${realMs(1_000)}ms`, "put", "key", value)}`
        .quiet()
        .nothrow();
      await pause(100);
    }
    return watchers.filter(hasValue).length;
  };
  try {
    // With a password, etcd sometimes refuses a new watch after a restart.
    await eventually("all watches to start", EVENT_MS_MAX, async () => {
      for (const [at, { process }] of watchers.entries()) {
        if (process.exitCode !== null) watchers[at] = start();
      }
      return (await deliver(`before the ${fault}`, RESUME_MS_MAX)) === WATCHERS || null;
    });
    await FAULTS[fault](store, login);
    return await deliver(`after the ${fault}`, RESUME_MS_MAX);
  } finally {
    for (const { process } of watchers) process.kill();
    await Promise.all(watchers.map(({ process }) => process.exited));
    for (const { errors, output, process } of watchers) {
      if (output.includes(`after the ${fault}`)) continue;
      const state = process.exitCode === null ? "stalled" : "exited";
      console.log(`On ${store.name}, a watch ${state}: ${(await errors).slice(-300)}`);
    }
  }
}

async function enableAuth({ ports }: Store): Promise<readonly string[]> {
  for (const words of ["user add root:secret", "user grant-role root root", "auth enable"]) {
    await Bun.$`${etcdctl(ports, words.split(" "))}`.quiet();
  }
  const login = ["--user", "root:secret"];
  for (const port of ports) {
    await eventually("a sign-in", EVENT_MS_MAX, () =>
      Bun.$`${etcdctl([port], [...login, "get", "key"])}`.quiet(),
    );
  }
  return login;
}

test.skipIf(!isPossible).each(["without", "with"])(
  "etcdctl watch %s a password survives faults at least as often as on etcd",
  async (password) => {
    const survivors = { Balsa: {}, etcd: {} };
    const scenario = async (store: Store) => {
      const login = password === "with" ? await enableAuth(store) : [];
      for (const fault of Object.keys(FAULTS)) {
        await untilHealthy(store.ports);
        survivors[store.name][fault] = await countSurvivors(store, fault, login);
      }
    };
    await onBalsa(scenario);
    await onEtcd(scenario);
    console.log(`Survivors of ${WATCHERS}, ${password} a password:`, JSON.stringify(survivors));
    for (const fault of Object.keys(FAULTS)) {
      const expected = password === "with" ? survivors.etcd[fault] : WATCHERS;
      expect(survivors.Balsa[fault], fault).toBeGreaterThanOrEqual(expected);
    }
  },
  600_000,
);
