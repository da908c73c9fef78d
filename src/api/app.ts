/** The HTTP interface of a node: reads requests, calls the service or node, words the answers. */
import { Elysia } from "elysia";
import type { NodeHandle } from "../actors/node-handle";
import { endIfAssertionFailed } from "../base/assert";
import { notEnabled, type RequestError, shuttingDown } from "../model/errors";
import { type Address, NOBODY } from "../model/types";
import type { Observatory } from "../observe/observatory";
import type { AccessService, Caller } from "../service/access";
import { accessRoutes } from "./accounts/routes";
import { clusterRoutes } from "./cluster/routes";
import { storageRoutes } from "./cluster/storage-routes";
import { leaseRoutes } from "./coordination/lease-routes";
import { lockRoutes } from "./coordination/lock-routes";
import { dashboardRoutes } from "./dashboard/routes";
import { type CertificateName, credentialsOf, isOpen } from "./http/callers";
import { type AllowedOrigins, allowOrigin, OriginRule, pathOf } from "./http/origins";
import { internalError, invalidPart, requestErrorIn } from "./http/problem";
import { Replies } from "./http/replies";
import {
  assertCluster,
  assertPlainQuery,
  assertUtf8Url,
  requestState,
  withFullUrl,
} from "./http/requests";
import { Unrouted } from "./http/unrouted";
import { basicRoutes } from "./keys/basic-routes";
import { historyRoutes } from "./keys/history-routes";
import { KeyAnswers } from "./keys/responses";
import { kvRoutes } from "./keys/routes";
import { healthRoutes } from "./monitoring/health-routes";
import { HttpMetrics } from "./monitoring/http-metrics";
import { inspectionRoutes } from "./monitoring/inspection-routes";
import { openApiRoutes } from "./openapi";
import { watchRoutes } from "./watches/routes";
import { WatchStreams } from "./watches/streams";

export interface ApiOptions {
  readonly access: AccessService;
  /** `host:port` under which this node's own API is known, besides what members announce. */
  readonly apiAddresses: readonly Address[];
  /** Absent where no client shows a certificate. */
  readonly certificateName?: CertificateName;
  /** What an operator allows besides; nothing where absent. */
  readonly allowed?: AllowedOrigins;
  /**
   * Called with every unexpected error, whose text is kept from the client. A failed assertion also
   * ends the process.
   */
  readonly onInternalError: (error: unknown, request: Request) => void;
  /** Called with every operating error that is answered. */
  readonly onRefused?: (error: RequestError, request: Request) => void;
  /** A monotonic clock in ms. */
  readonly nowMs: () => number;
  readonly observatory: Observatory;
}

interface RequestContext {
  readonly method: string;
  readonly startedAtMs: number;
  readonly origin: string | null;
  readonly route?: string;
}

/**
 * Whether a request did nothing, for want of an account. The log calls that `forbidden` where the
 * node did not know that its caller needs one.
 */
const wantsAccount = ({ code, facts }: RequestError, caller: Caller): boolean =>
  facts.outcome !== "unknown" &&
  (code === "unauthenticated" || (code === "forbidden" && caller === NOBODY));

/** A body can be read only once, so the client has to send it again. */
const ADMITTED_LATE = "this node has only just learnt of the accounts; send the request again";

/**
 * The API of `node`. Hooks are synchronous, because an asynchronous one delays every request.
 * Destructure the context in the parameter list of hooks and handlers: Elysia reads their source to
 * see what to prepare, and prepares everything for a context that is passed on whole.
 */
export function createApi(node: NodeHandle, options: ApiOptions) {
  const replies = new Replies(node);
  const unrouted = new Unrouted(replies);
  const { access, certificateName, observatory } = options;
  const metrics = new HttpMetrics(observatory.requests, observatory.certificates);
  const keys = new KeyAnswers(access, replies);
  const streams = new WatchStreams();
  const addresses = () => [...options.apiAddresses, ...node.announcedApiAddresses()];
  const origins = new OriginRule(addresses, options.allowed);

  /** Only the request that came by a connection leads to that: to its certificate and its timer. */
  const received = new WeakMap<Request, Request>();
  const keepOpen = (request: Request) =>
    served.server?.timeout(received.get(request) ?? request, 0);
  const credentialsIn = (request: Request) =>
    credentialsOf(
      request,
      certificateName && (() => certificateName(received.get(request) ?? request)),
    );

  /**
   * Tries once more to recognise a refused caller: a token may be newer than this node's copy,
   * and a password takes a while. Returns null where the request is to be handled again.
   */
  const admitLate = (refused: RequestError, request: Request): Promise<RequestError | null> => {
    const credentials = credentialsIn(request);
    const admitted =
      refused.code === "forbidden" ? access.admitAgain(credentials) : access.admit(credentials);
    return admitted.then(
      () => (request.bodyUsed ? notEnabled(ADMITTED_LATE) : null),
      (reason) => requestErrorIn(reason) ?? refused,
    );
  };

  const finish = (context: RequestContext, response: Response): Response => {
    const { method, origin, route = "none", startedAtMs } = context;
    const seconds = (options.nowMs() - startedAtMs) / 1_000;
    metrics.observe(method, route, { status: response.status, seconds });
    return origin === null ? response : allowOrigin(response, origin);
  };

  const served = new Elysia({ normalize: false, strictPath: true });
  const app = served
    .decorate(requestState)
    .onRequest((context) => {
      const { request } = context;
      context.startedAtMs = options.nowMs();
      context.origin = origins.admit(request);
      if (node.stopping && pathOf(request.url) !== "/livez") throw shuttingDown();
      assertCluster(request.headers, node);
      // Only Bun's server replaces bytes; requests made in this process keep their URL.
      if (served.server !== null) assertUtf8Url(request.url);
      assertPlainQuery(request.url);
      const isKnown = access.hasAccounts && !isOpen(request);
      context.caller = isKnown ? access.recognise(credentialsIn(request)) : NOBODY;
    })
    .onAfterHandle(({ request, route, startedAtMs, origin, responseValue }) => {
      if (responseValue instanceof Response) {
        finish({ method: request.method, route, startedAtMs, origin }, responseValue);
      }
    })
    .onError(async ({ caller, code, error, request, route, set, startedAtMs, origin }) => {
      // Elysia would put 500 in place of the 200 of a request that is handled again.
      set.status = 200;
      const failed = { method: request.method, route, startedAtMs, origin };
      let refused = requestErrorIn(error);
      if (refused !== null && wantsAccount(refused, caller)) {
        refused = await admitLate(refused, request);
        if (refused === null) return served.handle(request);
      }
      if (code === "NOT_FOUND") {
        const found = withFullUrl(request) ?? unrouted.withKeyEscaped(request);
        if (found === null) return finish(failed, unrouted.answer(request));
        received.set(found, received.get(request) ?? request);
        return served.handle(found);
      }
      const expected = refused ?? (code === "VALIDATION" ? invalidPart(error) : null);
      if (expected === null) {
        endIfAssertionFailed(error);
        options.onInternalError(error, request);
      } else options.onRefused?.(expected, request);
      return finish(failed, replies.problem(expected ?? internalError(), request));
    })
    .use(basicRoutes(access, keys, replies))
    .use(kvRoutes(keys))
    .use(historyRoutes(keys))
    .use(leaseRoutes(access, replies))
    .use(lockRoutes({ access, keepOpen, replies, streams }))
    .use(watchRoutes(access, streams, replies))
    .use(clusterRoutes(access, replies))
    .use(accessRoutes(access, replies))
    .use(storageRoutes(access, replies))
    .use(inspectionRoutes(observatory, access, replies))
    .use(dashboardRoutes(addresses, replies))
    .use(healthRoutes(node, { access, metrics, replies }));
  const described = app.use(openApiRoutes(app, replies));
  unrouted.learn(described.routes);
  return described;
}

export type Api = ReturnType<typeof createApi>;
