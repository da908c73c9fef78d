/** What each of etcd's methods needs, and a sample request. */
import type { Calls } from "../../../src/api/etcd/calls";
import { METHODS, type MethodPath } from "../../../src/api/etcd/protocol/methods";
import { type CallContext, GrpcError, STATUS } from "../../../src/api/grpc/calls";
import { bytes, complete } from "./test-calls";

export interface MethodSample {
  readonly needs: "none" | "account" | "right";
  /** Whether a node serves it without the cluster, so by the accounts that it has. */
  readonly isLocal?: true;
  readonly request?: object;
  /** The fields that make it a stale read, which a node serves without the cluster. */
  readonly stale?: object;
}

/** The member that the samples promote and move. */
export const LEARNER = { ID: 4n, peerURLs: ["http://h:9"] };

const app = { key: bytes("app/a") };
const lock = { name: bytes("app") };
const leader = { key: bytes("app/1"), rev: 2 };
const right = (request: object = {}): MethodSample => ({ needs: "right", request });

export const METHOD_SAMPLES: Readonly<Record<MethodPath, MethodSample>> = {
  "/etcdserverpb.KV/Range": { ...right(app), stale: { serializable: true } },
  "/etcdserverpb.KV/RangeStream": { ...right(app), stale: { serializable: true } },
  "/etcdserverpb.KV/Put": right(app),
  "/etcdserverpb.KV/DeleteRange": right(app),
  "/etcdserverpb.KV/Txn": right({ success: [{ request_put: app }] }),
  "/etcdserverpb.KV/Compact": right({ revision: 1 }),
  "/etcdserverpb.Watch/Watch": {
    ...right({ create_request: { ...app, start_revision: 1 } }),
    isLocal: true,
  },
  "/etcdserverpb.Lease/LeaseGrant": { needs: "account" },
  "/etcdserverpb.Lease/LeaseRevoke": { needs: "account" },
  "/etcdserverpb.Lease/LeaseKeepAlive": { needs: "account" },
  "/etcdserverpb.Lease/LeaseTimeToLive": { needs: "account" },
  "/etcdserverpb.Lease/LeaseLeases": right(),
  "/etcdserverpb.Cluster/MemberAdd": right({ peerURLs: ["http://h:1"] }),
  "/etcdserverpb.Cluster/MemberRemove": right(LEARNER),
  "/etcdserverpb.Cluster/MemberUpdate": right({ ...LEARNER, peerURLs: ["http://h:1"] }),
  // This is the request that etcd's own clients send.
  "/etcdserverpb.Cluster/MemberList": { needs: "account", request: { linearizable: true } },
  "/etcdserverpb.Cluster/MemberPromote": right(LEARNER),
  "/etcdserverpb.Maintenance/Alarm": right({ action: "ACTIVATE", alarm: "NOSPACE", memberID: 1n }),
  "/etcdserverpb.Maintenance/Status": { needs: "account", isLocal: true },
  "/etcdserverpb.Maintenance/Defragment": { needs: "right", isLocal: true },
  "/etcdserverpb.Maintenance/Hash": { needs: "right", isLocal: true },
  "/etcdserverpb.Maintenance/HashKV": { needs: "right", isLocal: true },
  "/etcdserverpb.Maintenance/Snapshot": right(),
  "/etcdserverpb.Maintenance/MoveLeader": right({ targetID: 3n }),
  "/etcdserverpb.Auth/Authenticate": { needs: "none" },
  "/etcdserverpb.Auth/AuthStatus": { needs: "none" },
  "/etcdserverpb.Auth/AuthEnable": right(),
  "/etcdserverpb.Auth/AuthDisable": right(),
  "/etcdserverpb.Auth/UserAdd": right({ name: "new" }),
  "/etcdserverpb.Auth/UserGet": right(),
  "/etcdserverpb.Auth/UserList": right(),
  "/etcdserverpb.Auth/UserDelete": right(),
  "/etcdserverpb.Auth/UserChangePassword": right(),
  "/etcdserverpb.Auth/UserGrantRole": right(),
  "/etcdserverpb.Auth/UserRevokeRole": right(),
  "/etcdserverpb.Auth/RoleAdd": right({ name: "new" }),
  "/etcdserverpb.Auth/RoleGet": right(),
  "/etcdserverpb.Auth/RoleList": right(),
  "/etcdserverpb.Auth/RoleDelete": right(),
  "/etcdserverpb.Auth/RoleGrantPermission": right({ perm: app }),
  "/etcdserverpb.Auth/RoleRevokePermission": right(),
  "/v3lockpb.Lock/Lock": right(lock),
  "/v3lockpb.Lock/Unlock": right(app),
  "/v3electionpb.Election/Campaign": right(lock),
  "/v3electionpb.Election/Proclaim": right({ leader }),
  "/v3electionpb.Election/Leader": right(lock),
  "/v3electionpb.Election/Observe": right(lock),
  "/v3electionpb.Election/Resign": right({ leader }),
  "/grpc.health.v1.Health/Check": { needs: "none" },
  "/grpc.health.v1.Health/Watch": { needs: "none" },
};

export const sampleOf = (path: MethodPath, changes: object = {}) =>
  complete(METHODS[path].request, { ...METHOD_SAMPLES[path].request, ...changes });

interface StreamResponse {
  readonly cancel_reason?: string;
  readonly created?: boolean;
  readonly watch_id?: bigint;
}

/**
 * Sends the sample of a method. Returns the message of a denial, `unavailable` or `passes`. A watch
 * passes with its first event, so `app/a` must exist.
 */
export async function outcomeOf(
  calls: Calls,
  path: MethodPath,
  context: CallContext,
  changes: object = {},
): Promise<string> {
  async function* requests() {
    yield sampleOf(path, changes);
  }
  const begin = calls[path] as (sample: unknown, context: CallContext) => unknown;
  try {
    if (METHODS[path].kind === "unary") await begin(sampleOf(path, changes), context);
    else {
      const responses = begin(requests(), context) as AsyncIterable<StreamResponse>;
      for await (const { cancel_reason: reason, created, watch_id } of responses) {
        // Go's client reports why a watch is rejected only if it is never created.
        if (reason && created && watch_id === -1n) return reason;
        if (!created) return "passes";
      }
    }
    return "passes";
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    if (error.code === STATUS.UNAVAILABLE || error.message.includes("no quorum"))
      return "unavailable";
    return /permission|user name|auth token/.test(error.message) ? error.message : "passes";
  }
}
