/** What a node serves to clients: its API and, where it is asked for, etcd's. */

import type { Logger } from "../actors/logger";
import type { NodeHandle } from "../actors/node-handle";
import { createApi } from "../api/app";
import {
  formatAddress,
  type HostAndPort,
  isLoopback,
  isWildcard,
  parseHostAndPort,
} from "../base/addresses";
import { escapeControls } from "../base/control-characters";
import type { Cryptography } from "../base/cryptography";
import { Gateway } from "../etcd/gateway";
import { admit, etcdCalls } from "../etcd/service";
import { OPERATOR } from "../model/access";
import { type Outcome, RequestError } from "../model/errors";
import type { Address, NodeId } from "../model/types";
import type { CertificateFiles } from "../net/certificate-files";
import { limitConnections } from "../net/client-connections";
import type { Listener } from "../net/listener";
import type { Observatory } from "../observe/observatory";
import { describeExposure, type Reachability } from "../observe/why/exposure";
import { bunClock } from "../platform/clock";
import { catchUp } from "../service/auth/catch-up";
import { type Audit, Service } from "../service/service";
import { listenApi, listenEtcd } from "./client-ports";
import type { Config } from "./config";
import { describeEnd } from "./exit";
import { badFlag } from "./flags";
import { type LogStream, logStreamAt } from "./log-stream";
import { staticFiles } from "./static-files";

export interface FrontEnds {
  /** Lets requests under way finish for at most `graceMs`, then closes every connection. */
  stop(graceMs: number): Promise<void>;
}

/** The API address that others are told. */
export const apiAddressOf = ({ advertiseApi, api }: Config): Address =>
  advertiseApi ?? formatAddress(api.host, api.port ?? 0);

/** Where etcd's clients are told to find this node: on the machine whose API others reach. */
export function etcdUrlOf(config: Config): string | null {
  const { etcd } = config;
  if (etcd === null) return null;
  const { host } = parseHostAndPort(apiAddressOf(config)) ?? etcd;
  const scheme = config.apiCertificate === null ? "http" : "https";
  return `${scheme}://${formatAddress(isWildcard(etcd.host) ? host : etcd.host, etcd.port ?? 0)}`;
}

/** A node without a leader says what it knows by then. Units: ms. */
const EXPOSURE_MS = 30_000;

interface Surroundings {
  /** null for ports without TLS. */
  readonly certificate: CertificateFiles | null;
  readonly logger: Logger;
  readonly observatory: Observatory;
  readonly cryptography: Cryptography;
}

/** **Errors**: `StartupError`. */
export function serveClients(
  config: Config,
  node: NodeHandle,
  { certificate, cryptography, logger, observatory }: Surroundings,
): FrontEnds {
  const onInternalError = (error: unknown) =>
    logger("error", "a request failed", { error: describeEnd(error) });
  const audit = config.auditLog === null ? null : auditTo(config.auditLog, config.nodeId);
  const service = new Service(node, {
    clock: bunClock,
    cryptography,
    requests: observatory.requests,
    audit,
    onInternalError,
    onFailedSignIns: (facts) => logger("warn", "sign-in failed", facts),
  });
  const api = createApi(service, {
    apiAddresses: [apiAddressOf(config)],
    allowed: config.allowed,
    onRefused: ({ code, message }, { method }) =>
      logger("debug", "refused a request", { method, code, detail: message }),
    observatory,
    staticFiles,
    certificateName: (request) => server.certificateName(request),
  });
  const tls = certificate && { certificate, acceptsPlain: config.acceptsPlain };
  const server = listenApi(api, config.api, tls);
  const etcd = config.etcd && serveEtcd(config.etcd, service, certificate);
  limitConnections(server, etcd);
  logger("info", "serving", { api: server.address, ...(etcd && { etcd: etcd.address }) });
  void prepareAccess(config, node, { audit, logger });
  if (config.advertiseApi === null && isWildcard(config.api.host)) {
    logger("warn", "others cannot connect to this API address: give one with --advertise-api");
  }
  return {
    async stop(graceMs) {
      await Promise.all([server.stop(graceMs), etcd?.stop(graceMs)]);
    },
  };
}

/** Once this node knows the accounts, turns them off if it is told to, and warns if it is open. */
async function prepareAccess(
  config: Config,
  node: NodeHandle,
  { audit, logger }: { readonly audit: Audit | null; readonly logger: Logger },
): Promise<void> {
  await catchUp(node, EXPOSURE_MS);
  if (config.disablesAccounts && node.access.isEnabled) {
    const { access, index: basis } = node.access;
    const open = { ...access, isEnabled: false };
    const command = { op: "access", idempotencyKey: null, basis, access: open } as const;
    const context = { account: OPERATOR, timeoutMs: EXPOSURE_MS };
    const outcome = await new Promise<Outcome>((resolve) =>
      node.execute({ kind: "access", command }, context, (end) => {
        if (end instanceof RequestError) resolve("unknown");
        else resolve(end.kind === "accessChanged" ? "applied" : "not_applied");
      }),
    );
    audit?.({ account: null, action: "disable accounts", of: [], outcome });
    const done = "nobody needs an account any more, as --disable-accounts says";
    const failed = "accounts are still needed: start this node again";
    logger("warn", outcome === "applied" ? done : failed);
  }
  const exposure = describeExposure(reachOf(config), node.access.isEnabled);
  if (exposure !== null) logger("warn", exposure);
}

/** Who reaches the ports for clients, and whether others could listen. */
export const reachOf = ({ api, apiCertificate, etcd }: Config): Reachability => ({
  isReachable: [api, etcd].some((port) => port !== null && !isLoopback(port.host)),
  hasTls: apiCertificate !== null,
});

/** Appends a line to `file` for each record. **Errors**: `StartupError`. */
function auditTo(file: string, node: NodeId): Audit {
  let stream: LogStream;
  try {
    stream = logStreamAt(file);
  } catch (error) {
    throw badFlag(`--audit-log ${file} cannot be written: ${describeEnd(error)}`);
  }
  return (record) => {
    const time = new Date(bunClock.wallMs()).toISOString();
    stream.write(`${escapeControls(JSON.stringify({ time, node, ...record }))}\n`);
  };
}

function serveEtcd(
  at: HostAndPort,
  service: Service,
  certificate: CertificateFiles | null,
): Listener {
  const calls = etcdCalls(service);
  const gateway = new Gateway(service, calls, process.memoryUsage.rss);
  return listenEtcd({
    at,
    calls,
    admit: (path, headers) => admit(service, path, headers),
    gateway: (request) => gateway.answer(request),
    certificate,
  });
}
