/** Prints etcd's readiness messages once the node, which is the parent process, is healthy. */
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually } from "../../harness/deadline";

const [nodePid, url = "", ...files] = Bun.argv.slice(2);
const [cert = "", key = "", ca = ""] = files.map((name) => Bun.file(name));

await eventually("the node to serve", EVENT_MS_MAX, async () => {
  if (process.ppid !== Number(nodePid)) process.exit(1);
  return (await fetch(url, { tls: { ca, cert, key } })).ok || null;
});
for (const line of ["enabled capabilities for version 3.5", "published"]) console.error(line);
