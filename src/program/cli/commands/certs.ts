/** The `certs` command, which creates a private CA and certificates for nodes and clients. */
import { join } from "node:path";
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { isWildcard, parseHostAndPort } from "../../../base/addresses";
import { expandBarePort } from "../../../base/bare-port";
import { NODE_FOLDER } from "../../../base/node-folder";
import { isNodeName } from "../../../model/enrollment";
import { readPositive } from "../arguments";
import type { CertificateSubject, Issued } from "../certs/folder";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { UsageError } from "../exit-codes";
import { escapeControls } from "../format";

const DAYS_DEFAULT = 365;
/** Every node certificate includes these names, for connections from the same machine. */
const LOOPBACK = ["localhost", "127.0.0.1", "::1"];

interface CertsOptions {
  readonly client?: readonly string[] | undefined;
  readonly days: number;
  readonly out: string;
  readonly renew?: true | undefined;
}

export function addCerts(program: CommandUnknownOpts, run: Run): void {
  const certs = program
    .command("certs")
    .description("create a private certificate authority and certificates for nodes and clients")
    .argument("[nodes...]", "name=host or id=host of each node, once per host; ports are ignored")
    .option("--client <name...>", "also create a client certificate with this name")
    .option("--out <folder>", "output folder", "certs")
    .option("--days <count>", "how long the certificates are valid", readPositive, DAYS_DEFAULT)
    .option("--renew", "renew the certificates that this command created, keeping their keys")
    .action((nodes, options) => run((context) => makeCertificates(context, nodes, options)));
  withExamples(certs, [
    'balsa certs "a=10.0.0.1:9080,b=10.0.0.2:9080,c=10.0.0.3:9080" --client app',
    "balsa certs --renew",
  ]);
}

async function makeCertificates(
  context: Context,
  nodes: readonly string[],
  { client = [], days, out, renew }: CertsOptions,
): Promise<undefined> {
  const holders = [...nodeHolders(nodes), ...client.map(clientSubject)];
  if (renew === undefined && holders.length === 0) {
    throw new UsageError('specify the nodes: balsa certs "1=10.0.0.1,2=10.0.0.2,3=10.0.0.3"');
  }
  if (renew !== undefined && holders.length > 0) {
    throw new UsageError("--renew takes no nodes or clients; omit it to create new certificates");
  }
  // Other commands start faster without the X.509 library.
  const { CertificateFolder } = await import("../certs/folder");
  const folder = new CertificateFolder(out, context.wallMs());
  const issued = renew === undefined ? folder.add(holders, days) : folder.renew(days);
  const { files, nodeFolders, notAfter, skipped } = issued;
  for (const file of skipped) {
    const reason = "balsa certs did not issue it with this folder's CA";
    context.terminal.printError(`balsa: skipped ${escapeControls(file)}: ${reason}`);
  }
  const result = { files, node_folders: nodeFolders, not_after: notAfter.toISOString() };
  return printResult(context, result, () => formatIssued(issued, out));
}

function formatIssued({ files, nodeFolders, notAfter }: Issued, out: string): string {
  const lines = [...files, `valid until ${notAfter.toISOString().slice(0, 10)}`];
  if (nodeFolders.length > 0) {
    lines.push(`Copy each node's folder to it, for --certs: ${nodeFolders.join(" ")}`);
  }
  if (files.includes(join(out, "ca.key"))) {
    lines.push(
      `The first password of admin is in ${join(out, NODE_FOLDER.password)}.`,
      `Keep ${join(out, "ca.key")} safe, and away from the nodes.`,
    );
  }
  return `${lines.join("\n")}\n`;
}

/** Parses the syntax of `--peers` or `--cluster`. Ports are optional and nodes may repeat. */
function nodeHolders(nodes: readonly string[]): readonly CertificateSubject[] {
  const hosts = new Map<string, string[]>();
  for (const text of nodes.flatMap((part) => part.split(","))) {
    const [, given = "", address = ""] = /^\s*([^=]+)=(.+?)\s*$/.exec(text) ?? [];
    const id = given.toLowerCase();
    const isNode = isNodeName(id) || /^[1-9]\d*$/.test(id);
    const host = parseHostAndPort(expandBarePort(address))?.host;
    if (!isNode || host === undefined || isWildcard(host)) {
      throw new UsageError(
        `${JSON.stringify(text)} is not id=host or name=host, such as a=10.0.0.1`,
      );
    }
    hosts.getOrInsert(id, []).push(host);
  }
  return [...hosts].map(([id, own]) => {
    const name = `node-${id}`;
    return { name, hosts: [...new Set([name, ...own, ...LOOPBACK])], isServer: true };
  });
}

function clientSubject(name: string): CertificateSubject {
  // X.509 limits a common name to 64 characters.
  if (!/^(?!\.)\P{Cc}{1,64}$/u.test(name) || /^(ca|node-.+)$/i.test(name)) {
    throw new UsageError(
      `--client ${name}: a name has up to 64 printable characters, and must not be ` +
        "ca, or start with a dot or with node-",
    );
  }
  return { name, hosts: [], isServer: false };
}
