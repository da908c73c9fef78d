/** The production service, HTTP routes and etcd calls on a simulated node. */
import { type Api, createApi } from "../api/app";
import { assert } from "../base/assert";
import { Gateway } from "../etcd/gateway";
import { etcdCalls } from "../etcd/service";
import { NodeMonitor } from "../observe/node-monitor";
import type { Audit } from "../service/service";
import type { SimulatedNode } from "./node";
import { overriding } from "./overriding";

export interface FrontEndOptions {
  readonly audit?: Audit;
  /** Called with every unexpected error of a request. */
  readonly onInternalError: (error: unknown) => void;
  /** The default reports the node's status but not its statecharts. */
  readonly monitor?: NodeMonitor;
}

export type FrontEnds = ReturnType<typeof createFrontEnds>;

/** Builds the front ends of the process that runs now. A restarted node needs new ones. */
export function createFrontEnds(node: SimulatedNode, options: FrontEndOptions) {
  assert(node.running !== null, "only a running node has front ends");
  const { actor, clock, identity, openService, recovered } = node.running;
  const { process } = node;
  const { audit = null } = options;
  // Promises can continue after their process has died. They must not reach the node.
  const handle = overriding(actor.handle, {
    execute: (request, context, done) =>
      process.run(() => actor.handle.execute(request, context, done)),
  });
  const onInternalError = (error: unknown) => {
    if (!process.isOver) options.onInternalError(error);
  };
  const getDiagnostics = () => actor.diagnostics();
  const monitor =
    options.monitor ??
    new NodeMonitor({
      identity,
      recovered,
      files: null,
      clock,
      logger: () => {},
      diagnostics: getDiagnostics,
    });
  const service = openService({ requests: monitor.requests, audit, onInternalError }, handle);
  const etcd = etcdCalls(service);
  let api: Api | undefined;
  return {
    service,
    etcd,
    gateway: new Gateway(service, etcd),
    monitor,
    /** Built on first use, because compiling the routes costs as much as hundreds of requests. */
    get api(): Api {
      api ??= createApi(service, { apiAddresses: [`node-${node.id}:8080`], monitor });
      return api;
    },
  };
}
