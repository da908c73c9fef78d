/** A process with a node's exit handling, whose API fails an assertion at a chosen point. */

import { assert } from "../../../../src/base/assert";
import { listenApi } from "../../../../src/program/node/client-ports";
import { exitWith } from "../../../../src/program/process/exit";
import { testApi } from "../test-api";

process.on("uncaughtException", exitWith);
process.on("unhandledRejection", exitWith);

const [, , place] = process.argv;
const reach = (here: string): void => assert(here !== place, `reached ${here}`);

const { api, node } = testApi();
function* pieces() {
  yield new Uint8Array(8);
  reach("backup");
}
node.intercept = ({ kind }, proceed) => {
  if (kind === "range") reach("read");
  if (kind === "txn") reach("write");
  return kind === "backup" ? proceed().then((all) => ({ ...all, chunks: pieces() })) : proceed();
};
node.overrides.metrics = () => {
  reach("metrics");
  return [];
};

const { address } = listenApi(api, { host: "127.0.0.1", port: 0 });
const send = (path: string, init?: RequestInit) =>
  fetch(`http://${address}${path}`, init).then((response) => response.bytes());
await send("/v1/kv/k", { method: "PUT", body: "v" });
await send("/v1/kv/k");
await send("/metrics");
await send("/v1/backup");
process.exit(0);
