/**
 * A replacement for the `etcd` binary, which etcd's end-to-end tests start by name. It accepts
 * etcd's flags, runs a Balsa node, and prints etcd's readiness message.
 */
import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { EXECUTABLE } from "../../harness/executable";
import { cleanEnvironment } from "../../harness/node-process";

const { values } = parseArgs({
  args: Bun.argv.slice(2),
  strict: false,
  options: {
    name: { type: "string" },
    "data-dir": { type: "string" },
    "initial-cluster": { type: "string" },
    "initial-cluster-state": { type: "string" },
    "listen-client-urls": { type: "string" },
    "listen-peer-urls": { type: "string" },
    "client-cert-auth": { type: "boolean" },
  },
});
const given = (name: string): string => {
  const value = values[name];
  if (typeof value !== "string") throw new Error(`--${name} is missing`);
  return value;
};
const addressIn = (urls: string): string => {
  const { hostname, port } = new URL(urls.split(",")[0] ?? "");
  return `${hostname === "localhost" ? "127.0.0.1" : hostname}:${port}`;
};

const members = given("initial-cluster")
  .split(",")
  .map((member) => member.split("="));
const id = members.findIndex(([name]) => name === given("name")) + 1;
const founders = members.map(([, url = ""], at) => `${at + 1}=${addressIn(url)}`).join(",");
const etcd = addressIn(given("listen-client-urls"));

/** A joining node must find the API of the first, so its port follows from the peer port. */
const API_PORT_OFFSET = 1_000;
const apiOf = (peerUrl = "") => `127.0.0.1:${Number(new URL(peerUrl).port) + API_PORT_OFFSET}`;
const isJoining = values["initial-cluster-state"] === "existing";
// `etcdctl snapshot restore` leaves this file.
const restored = `${given("data-dir")}/member/snap/db`;

// Each node needs its own certificate, so use those in the suite's folder instead of etcd's.
const [cert, key, ca] = [`node-${id}.crt`, `node-${id}.key`, "ca.crt"];
const hasTls = given("listen-client-urls").startsWith("https");
const hasPeerTls = given("listen-peer-urls").startsWith("https");
const flags = [
  ...["--id", `${id}`, "--data", `${given("data-dir")}/balsa`],
  ...(isJoining ? ["--join", apiOf(members[0]?.[1])] : ["--cluster", founders]),
  ...(existsSync(restored) ? ["--restore", restored] : []),
  ...["--api", apiOf(members[id - 1]?.[1]), "--etcd", etcd],
  ...(hasTls ? ["--tls-cert", cert, "--tls-key", key] : []),
  ...(hasTls && values["client-cert-auth"] ? ["--tls-client-ca", ca] : []),
  ...(hasPeerTls ? ["--peer-tls-cert", cert, "--peer-tls-key", key, "--peer-tls-ca", ca] : []),
];

const health = `${hasTls ? "https" : "http"}://${etcd}/health`;
const readiness = [`${import.meta.dir}/readiness.ts`, `${process.pid}`, health, cert, key, ca];
Bun.spawn([process.execPath, ...readiness], { stdio: ["ignore", "ignore", "inherit"] });
// The tests send signals to this process, so the node replaces it.
process.execve?.(EXECUTABLE, [EXECUTABLE, "serve", ...flags], cleanEnvironment());
