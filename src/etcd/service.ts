/** etcd's API on a node: what answers each call, as far as its caller has the rights. */
import type { NodeHandle } from "../actors/node-handle";
import { TXN_BYTES_MAX } from "../model/limits";
import { NOBODY } from "../model/types";
import type { AccessService, Caller, Credentials, Services } from "../service/access";
import { KeyService } from "../service/keys";
import { authCalls } from "./auth";
import type { CallContext, Calls, Streaming, Unary } from "./calls";
import { clusterCalls } from "./cluster";
import { asEtcd, etcdError, isDenial } from "./errors";
import { keyCalls } from "./kv";
import { leaseCalls } from "./leases";
import { lockCalls } from "./locks";
import { maintenanceCalls } from "./maintenance";
import { Headers } from "./mapping";
import { healthCalls } from "./probes";
import { METHODS, type MethodPath } from "./protocol/methods";
import { WatchStream } from "./watch-stream";

/** How often streams look for a leader, and how often in vain. Units: ms. */
const LEADER_CHECK_MS = 500;
const LEADERLESS_CHECKS_MAX = 3;

/** Clients sign in by `Authenticate`, or with a certificate, once the cluster demands it. */
export function etcdCalls(access: AccessService): Calls {
  const { node } = access.of(NOBODY);
  const known = new WeakMap<Services, Calls>();
  const callsOn = (services: Services): Calls => {
    const calls = known.get(services) ?? callsAs(services);
    known.set(services, calls);
    return calls;
  };
  const admit = (credentials: Credentials): Promise<Caller> =>
    asEtcd(access.admit(credentials), {
      unauthenticated: credentials.token ? "invalidToken" : "noUser",
    });
  const unary =
    (path: MethodPath): Unary<unknown, object> =>
    (request, context) => {
      if (demandsLeader(context) && !hasLeader(node)) return Promise.reject(etcdError("noLeader"));
      const answerAs = (caller: Caller) =>
        (callsOn(access.of(caller))[path] as Unary<unknown, object>)(request, context);
      const credentials = credentialsIn(context);
      if (!hasCredentials(credentials)) {
        return access.hasAccounts ? admit(credentials).then(answerAs) : answerAs(NOBODY);
      }
      // This copy may be too old to know that accounts are needed, as after a start.
      const answerAgain = async (error: unknown) => {
        if (!isDenial(error)) throw error;
        return answerAs(await asEtcd(access.admitAgain(credentials)));
      };
      return admit(credentials).then((caller) =>
        caller === NOBODY ? answerAs(caller).catch(answerAgain) : answerAs(caller),
      );
    };
  const streaming = (path: MethodPath): Streaming<unknown, object> =>
    async function* (requests, context) {
      const check = demandsLeader(context) ? abortWithoutLeader(node, context) : undefined;
      let stopLooking = () => {};
      try {
        const credentials = credentialsIn(context);
        const caller = await admit(credentials);
        // Once this node learns of accounts, the client must call again to be recognised.
        if (caller === NOBODY && hasCredentials(credentials)) {
          stopLooking = node.whileKnown(() => context.abort(etcdError("accountsLearnt")));
        }
        yield* (callsOn(access.of(caller))[path] as Streaming<unknown, object>)(requests, context);
      } finally {
        stopLooking();
        clearInterval(check);
      }
    };
  const paths = Object.keys(callsOn(access.of(NOBODY))) as MethodPath[];
  const calls = paths.map((path) => {
    return [path, METHODS[path].kind === "unary" ? unary(path) : streaming(path)];
  });
  return { ...Object.fromEntries(calls), ...authCalls(access), ...healthCalls(node) };
}

const hasCredentials = ({ certificate, token }: Credentials): boolean =>
  Boolean(token || certificate);
const demandsLeader = ({ metadata }: CallContext): boolean => metadata.get("hasleader") === "true";
const hasLeader = (node: NodeHandle): boolean => node.vitals().leaderId !== null;

/**
 * A client that demands a leader goes to another node if this one hears none for three election
 * timeouts. Else its leases could end while they wait here.
 */
function abortWithoutLeader(
  node: NodeHandle,
  context: CallContext,
): ReturnType<typeof setInterval> {
  let checks = 0;
  return setInterval(
    () => {
      checks = hasLeader(node) ? 0 : checks + 1;
      if (checks > LEADERLESS_CHECKS_MAX) context.abort(etcdError("noLeader"));
    },
    Math.max(LEADER_CHECK_MS, node.electionTimeoutMs),
  );
}

/** etcd's clients send a token alone, others behind the name of its scheme. */
export function credentialsIn({
  certificateName,
  metadata,
}: Pick<CallContext, "certificateName" | "metadata">): Credentials {
  const sent = metadata.get("token") ?? metadata.get("authorization");
  return { token: sent?.replace(/^(?:bearer|basic) +/i, ""), certificate: certificateName };
}

/**
 * A value may be as large as a whole request. etcd has no limit for what a transaction or deletion
 * answers; here it is what a node can spare.
 */
const LIMITS = { valueBytesMax: TXN_BYTES_MAX, answerBytesMax: 64 * 1024 * 1024 };

/** The calls of one account. */
function callsAs({ leases, locks, members, node, watches }: Services): Calls {
  const headers = new Headers(node);
  const keys = new KeyService(node, () => performance.now(), LIMITS);
  const kv = keyCalls(keys, headers);
  return {
    ...kv,
    ...leaseCalls({ leases, node }, headers),
    ...lockCalls({ headers, locks }),
    ...clusterCalls({ node, keys, headers, members }),
    ...maintenanceCalls(node, headers),
    "/etcdserverpb.Watch/Watch": (requests, context) =>
      new WatchStream({ watches, node, headers }).run(requests, context),
  };
}
