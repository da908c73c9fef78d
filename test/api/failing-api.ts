/** A process that ends as a node does. An assertion in its API fails at the place it is told. */
import { createApi } from "../../src/api/app";
import { listenApi } from "../../src/api/listen";
import { assert } from "../../src/base/assert";
import { exitWith } from "../../src/program/exit";
import { AccessService } from "../../src/service/access";
import { stillObservatory } from "../observe/still-situation";
import { MapNode } from "./map-node";

process.on("uncaughtException", exitWith);
process.on("unhandledRejection", exitWith);

const [, , place] = process.argv;
const reach = (here: string): void => assert(here !== place, `reached ${here}`);

const node = new MapNode();
const { get, propose } = node;
node.get = (...asked) => {
  reach("read");
  return get.apply(node, asked);
};
node.propose = async (...asked) => {
  await null;
  reach("write");
  return propose.apply(node, asked);
};
node.metrics = () => {
  reach("metrics");
  return [];
};
node.backupPieces = (function* () {
  yield new Uint8Array(8);
  reach("backup");
})();

const nowMs = () => 0;
const api = createApi(node, {
  access: new AccessService(node, { nowMs }),
  apiAddresses: [],
  onInternalError: () => {},
  nowMs,
  observatory: stillObservatory().observatory,
});
const { address } = listenApi(api, { host: "127.0.0.1", port: 0 });
const ask = (path: string, init?: RequestInit) =>
  fetch(`http://${address}${path}`, init).then((answer) => answer.bytes());
await ask("/v1/kv/k", { method: "PUT", body: "v" });
await ask("/v1/kv/k");
await ask("/metrics");
await ask("/v1/backup");
process.exit(0);
