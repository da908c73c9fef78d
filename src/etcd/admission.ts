/** Authenticates a call before its request is parsed, for gRPC and the gateway alike. */

import { NOBODY } from "../model/types";
import type { AccessService } from "../service/access";
import type { CallContext } from "./calls";
import { asEtcd, etcdError } from "./errors";
import { credentialsIn } from "./service";

type CallHeaders = Pick<CallContext, "certificateName" | "metadata">;

/** Returns null if the call can start at once, else a promise that rejects if it is refused. */
export type Admit = (path: string, headers: CallHeaders) => Promise<unknown> | null;

/** Signing in and health checks need no account. Their requests are small and flat. */
export const isOpenCall = (path: string): boolean =>
  path.startsWith("/etcdserverpb.Auth/") || path.startsWith("/grpc.health.v1.Health/");

/** See `Admit`. It only refuses early: each call still identifies its caller and checks rights. */
export function admit(
  access: AccessService,
  path: string,
  headers: CallHeaders,
): ReturnType<Admit> {
  if (!access.hasAccounts || isOpenCall(path)) return null;
  const { node } = access.of(NOBODY);
  if (!node.access.isEnabled) return null;
  const credentials = credentialsIn(headers);
  try {
    access.recognise(credentials);
    return null;
  } catch {
    // The account may be newer than this node's copy, or the password is not verified yet.
    const lacksLeader =
      headers.metadata.get("hasleader") === "true" && node.vitals().leaderId === null;
    if (lacksLeader) return Promise.reject(etcdError("noLeader"));
    return asEtcd(access.admit(credentials), {
      unauthenticated: credentials.token ? "invalidToken" : "noUser",
    });
  }
}
