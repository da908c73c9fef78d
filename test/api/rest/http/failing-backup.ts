/** Downloads a backup whose encoding fails. It needs a process, because Bun prints the error. */
import { listenApi } from "../../../../src/program/node/client-ports";
import { until } from "../../../support/until";
import { replacePieces, testApi } from "../test-api";

function* failing() {
  yield new Uint8Array(8);
  throw new Error("the encoder failed");
}

const { api, node } = testApi();
replacePieces(node, failing());
const { address } = listenApi(api, { host: "127.0.0.1", port: 0 });
const response = await fetch(`http://${address}/v1/backup`);
const [download] = await Promise.allSettled([response.bytes()]);
await until(() => node.pinnedCopies === 0);
console.log(JSON.stringify({ download: download.status, pinnedCopies: node.pinnedCopies }));
process.exit(0);
