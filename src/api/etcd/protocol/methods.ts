/** The methods of etcd's API, with their message types and their routes in the JSON gateway. */
import type { MessageName } from "./messages";

interface Method {
  /** `streaming` if either side may send several messages. */
  readonly kind: "unary" | "streaming";
  readonly request: MessageName;
  readonly response: MessageName;
  /** Gateway paths, relative to `/v3`. */
  readonly routes: readonly string[];
}

const unary = <Q extends MessageName, A extends MessageName>(
  request: Q,
  response: A,
  ...routes: readonly string[]
) => ({ kind: "unary", request, response, routes }) as const;

const streaming = <Q extends MessageName, A extends MessageName>(
  request: Q,
  response: A,
  ...routes: readonly string[]
) => ({ kind: "streaming", request, response, routes }) as const;

/** The methods by gRPC path. Source: the services and HTTP annotations of `rpc.proto`. */
export const METHODS = {
  "/etcdserverpb.KV/Range": unary("RangeRequest", "RangeResponse", "/kv/range"),
  // Added in etcd 3.7, without a route in the gateway.
  "/etcdserverpb.KV/RangeStream": streaming("RangeRequest", "RangeStreamResponse"),
  "/etcdserverpb.KV/Put": unary("PutRequest", "PutResponse", "/kv/put"),
  "/etcdserverpb.KV/DeleteRange": unary(
    "DeleteRangeRequest",
    "DeleteRangeResponse",
    "/kv/deleterange",
  ),
  "/etcdserverpb.KV/Txn": unary("TxnRequest", "TxnResponse", "/kv/txn"),
  "/etcdserverpb.KV/Compact": unary("CompactionRequest", "CompactionResponse", "/kv/compaction"),

  "/etcdserverpb.Watch/Watch": streaming("WatchRequest", "WatchResponse", "/watch"),

  "/etcdserverpb.Lease/LeaseGrant": unary(
    "LeaseGrantRequest",
    "LeaseGrantResponse",
    "/lease/grant",
  ),
  "/etcdserverpb.Lease/LeaseRevoke": unary(
    "LeaseRevokeRequest",
    "LeaseRevokeResponse",
    "/lease/revoke",
    "/kv/lease/revoke",
  ),
  "/etcdserverpb.Lease/LeaseKeepAlive": streaming(
    "LeaseKeepAliveRequest",
    "LeaseKeepAliveResponse",
    "/lease/keepalive",
  ),
  "/etcdserverpb.Lease/LeaseTimeToLive": unary(
    "LeaseTimeToLiveRequest",
    "LeaseTimeToLiveResponse",
    "/lease/timetolive",
    "/kv/lease/timetolive",
  ),
  "/etcdserverpb.Lease/LeaseLeases": unary(
    "LeaseLeasesRequest",
    "LeaseLeasesResponse",
    "/lease/leases",
    "/kv/lease/leases",
  ),

  "/etcdserverpb.Cluster/MemberAdd": unary(
    "MemberAddRequest",
    "MemberAddResponse",
    "/cluster/member/add",
  ),
  "/etcdserverpb.Cluster/MemberRemove": unary(
    "MemberRemoveRequest",
    "MemberRemoveResponse",
    "/cluster/member/remove",
  ),
  "/etcdserverpb.Cluster/MemberUpdate": unary(
    "MemberUpdateRequest",
    "MemberUpdateResponse",
    "/cluster/member/update",
  ),
  "/etcdserverpb.Cluster/MemberList": unary(
    "MemberListRequest",
    "MemberListResponse",
    "/cluster/member/list",
  ),
  "/etcdserverpb.Cluster/MemberPromote": unary(
    "MemberPromoteRequest",
    "MemberPromoteResponse",
    "/cluster/member/promote",
  ),

  "/etcdserverpb.Maintenance/Alarm": unary("AlarmRequest", "AlarmResponse", "/maintenance/alarm"),
  "/etcdserverpb.Maintenance/Status": unary(
    "StatusRequest",
    "StatusResponse",
    "/maintenance/status",
  ),
  "/etcdserverpb.Maintenance/Defragment": unary(
    "DefragmentRequest",
    "DefragmentResponse",
    "/maintenance/defragment",
  ),
  "/etcdserverpb.Maintenance/Hash": unary("HashRequest", "HashResponse", "/maintenance/hash"),
  "/etcdserverpb.Maintenance/HashKV": unary(
    "HashKVRequest",
    "HashKVResponse",
    "/maintenance/hashkv",
  ),
  "/etcdserverpb.Maintenance/Snapshot": streaming(
    "SnapshotRequest",
    "SnapshotResponse",
    "/maintenance/snapshot",
  ),
  "/etcdserverpb.Maintenance/MoveLeader": unary(
    "MoveLeaderRequest",
    "MoveLeaderResponse",
    "/maintenance/transfer-leadership",
  ),

  "/etcdserverpb.Auth/Authenticate": unary(
    "AuthenticateRequest",
    "AuthenticateResponse",
    "/auth/authenticate",
  ),
  "/etcdserverpb.Auth/AuthStatus": unary("AuthStatusRequest", "AuthStatusResponse", "/auth/status"),
  "/etcdserverpb.Auth/AuthEnable": unary("AuthRequest", "AuthResponse", "/auth/enable"),
  "/etcdserverpb.Auth/AuthDisable": unary("AuthRequest", "AuthResponse", "/auth/disable"),
  "/etcdserverpb.Auth/UserAdd": unary("AuthUserAddRequest", "AuthResponse", "/auth/user/add"),
  "/etcdserverpb.Auth/UserGet": unary("AuthNameRequest", "AuthRolesResponse", "/auth/user/get"),
  "/etcdserverpb.Auth/UserList": unary("AuthRequest", "AuthUsersResponse", "/auth/user/list"),
  "/etcdserverpb.Auth/UserDelete": unary("AuthNameRequest", "AuthResponse", "/auth/user/delete"),
  "/etcdserverpb.Auth/UserChangePassword": unary(
    "AuthPasswordRequest",
    "AuthResponse",
    "/auth/user/changepw",
  ),
  "/etcdserverpb.Auth/UserGrantRole": unary(
    "AuthGrantRoleRequest",
    "AuthResponse",
    "/auth/user/grant",
  ),
  "/etcdserverpb.Auth/UserRevokeRole": unary(
    "AuthRevokeRoleRequest",
    "AuthResponse",
    "/auth/user/revoke",
  ),
  "/etcdserverpb.Auth/RoleAdd": unary("AuthNameRequest", "AuthResponse", "/auth/role/add"),
  "/etcdserverpb.Auth/RoleGet": unary(
    "AuthRoleRequest",
    "AuthPermissionsResponse",
    "/auth/role/get",
  ),
  "/etcdserverpb.Auth/RoleList": unary("AuthRequest", "AuthRolesResponse", "/auth/role/list"),
  "/etcdserverpb.Auth/RoleDelete": unary("AuthRoleRequest", "AuthResponse", "/auth/role/delete"),
  "/etcdserverpb.Auth/RoleGrantPermission": unary(
    "AuthGrantPermissionRequest",
    "AuthResponse",
    "/auth/role/grant",
  ),
  "/etcdserverpb.Auth/RoleRevokePermission": unary(
    "AuthRevokePermissionRequest",
    "AuthResponse",
    "/auth/role/revoke",
  ),

  "/v3lockpb.Lock/Lock": unary("LockRequest", "LockResponse", "/lock/lock"),
  "/v3lockpb.Lock/Unlock": unary("UnlockRequest", "UnlockResponse", "/lock/unlock"),

  "/v3electionpb.Election/Campaign": unary(
    "CampaignRequest",
    "CampaignResponse",
    "/election/campaign",
  ),
  "/v3electionpb.Election/Proclaim": unary(
    "ProclaimRequest",
    "ProclaimResponse",
    "/election/proclaim",
  ),
  "/v3electionpb.Election/Leader": unary("LeaderRequest", "LeaderResponse", "/election/leader"),
  "/v3electionpb.Election/Observe": streaming(
    "LeaderRequest",
    "LeaderResponse",
    "/election/observe",
  ),
  "/v3electionpb.Election/Resign": unary("ResignRequest", "ResignResponse", "/election/resign"),

  "/grpc.health.v1.Health/Check": unary("HealthCheckRequest", "HealthCheckResponse"),
  "/grpc.health.v1.Health/Watch": streaming("HealthCheckRequest", "HealthCheckResponse"),
} as const satisfies Readonly<Record<string, Method>>;

export type MethodPath = keyof typeof METHODS;
