/** The part of a checkout's surface that its running nodes serve: routes, headers and metrics. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../../test/cluster/harness/cluster";
import { eventually } from "../../test/cluster/harness/deadline";
import { freePort } from "../../test/cluster/harness/ports";
import { credentialsOf } from "../../test/support/certificates";
import { EVENT_MS_MAX } from "../../test/support/timeouts";
import { type OpenApiDocument, openApiFacts } from "./schema-facts";

const ORIGIN = "http://app.example";
/** Requests whose responses together have every header. */
const PROBES: readonly (readonly [method: string, path: string])[] = [
  ["PUT", "/v1/kv/key"],
  ["GET", "/v1/kv/key"],
  ["GET", "/v1/kv/key?consistency=stale"],
  ["PATCH", "/v1/kv/key"],
  ["OPTIONS", "/v1/kv/key"],
  ["GET", "/v1/backup"],
];
/** The HTTP server adds these as the connection requires. */
const TRANSPORT_HEADERS = ["connection", "content-length", "date", "transfer-encoding"];
/** A new leader adds this metric last, at its first periodic check of the backups. */
const LATEST_METRIC = "balsa_backup_age_seconds";

/** Runs two nodes, because some metrics describe a peer and some only exist on a leader. */
export async function servedFacts(root: string): Promise<string[]> {
  const etcdPorts = [freePort(), freePort()];
  const cluster = new Cluster({
    size: 2,
    version: root,
    flags: (folder) => [
      ...["--backup-to", join(folder, "backups"), "--allow-origin", ORIGIN],
      ...peerTlsFlags(folder),
    ],
    flagsOf: (id) => ["--etcd", `127.0.0.1:${etcdPorts[id - 1]}`],
  });
  const apis = cluster.nodes.map(({ apiPort }) => `http://127.0.0.1:${apiPort}`);
  const etcds = etcdPorts.map((port) => `http://127.0.0.1:${port}`);
  const [api = ""] = apis;
  try {
    cluster.start();
    const headers = await eventually("the headers", EVENT_MS_MAX, () => headerFacts(api));
    const document = (await (await fetch(`${api}/openapi/json`)).json()) as OpenApiDocument;
    const metrics = await eventually("the metrics", EVENT_MS_MAX, async () => {
      await fetch(`${etcds[0]}/v3/kv/put`, { method: "POST", body: '{"key":"a2V5"}' });
      const own = metricFacts("metric", await scrape(apis));
      return [...own, ...metricFacts("etcd metric", await scrape(etcds))];
    });
    return [...openApiFacts(document), ...headers, ...metrics];
  } catch (error) {
    cluster.showLogs();
    throw error;
  } finally {
    await cluster.dispose();
  }
}

/** The metric of certificates has samples only with TLS. */
function peerTlsFlags(folder: string): string[] {
  const { ca, cert, key } = credentialsOf({ hosts: ["127.0.0.1"] });
  return Object.entries({ ca, cert, key }).flatMap(([name, text]) => {
    writeFileSync(join(folder, name), text);
    return [`--peer-tls-${name}`, join(folder, name)];
  });
}

async function headerFacts(api: string): Promise<string[]> {
  const facts: string[] = [];
  for (const [method, path] of PROBES) {
    const response = await fetch(api + path, {
      method,
      headers: { origin: ORIGIN, "access-control-request-method": "PUT" },
      body: method === "PUT" ? "value" : null,
    });
    const text = await response.text();
    if (response.status >= 500) throw new Error(text);
    for (const [name, value] of response.headers) {
      if (TRANSPORT_HEADERS.includes(name)) continue;
      const subject = `header ${name} of ${method} ${path}`;
      const listed = /^access-control-.*-(headers|methods)$/.test(name) ? value.split(/, */) : [];
      facts.push(subject, ...listed.map((item) => `${subject} lists ${item.toLowerCase()}`));
    }
  }
  return facts;
}

/** Throws until the leader has all its metrics. */
async function scrape(urls: readonly string[]): Promise<string> {
  const texts = urls.map(async (url) => (await fetch(`${url}/metrics`)).text());
  const text = (await Promise.all(texts)).join("");
  if (!text.includes(LATEST_METRIC)) throw new Error(`no node has ${LATEST_METRIC}`);
  return text;
}

/** Throws if a metric has no sample yet, because only a sample shows its labels. */
export function metricFacts(prefix: string, text: string): string[] {
  return [...text.matchAll(/^# TYPE (\S+) (\w+)$/gm)].flatMap(([, name, type]) => {
    const samples = [...text.matchAll(RegExp(`^${name}(?:_bucket)?(\\{.*\\})? `, "gm"))];
    if (samples.length === 0) throw new Error(`${name} has no sample`);
    const labels = samples.flatMap(([, pairs = ""]) => [...pairs.matchAll(/[{,](\w+)="/g)]);
    return [
      `${prefix} ${name} is a ${type}`,
      ...labels.map(([, label]) => `${prefix} ${name} has the label ${label}`),
    ];
  });
}
