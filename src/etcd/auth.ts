/** Who calls. Accounts and their rights are managed by `balsa auth`. */

import { NOBODY } from "../model/types";
import type { AccessService } from "../service/access";
import type { Calls } from "./calls";
import { asEtcd, etcdError } from "./errors";
import { Headers } from "./mapping";
import type { Message } from "./protocol/messages";
import { METHODS, type MethodPath } from "./protocol/methods";

/** More than any name with its password has. Units: characters. */
const LOGIN_LENGTH_MAX = 4_096;

/** For everybody: who signs in has no rights yet. */
export function authCalls(access: AccessService): Calls {
  const { node } = access.of(NOBODY);
  const refuse = async () => {
    throw etcdError("managedElsewhere");
  };
  const paths = Object.keys(METHODS) as MethodPath[];
  const managed = paths.filter((path) => METHODS[path].request === "AccountRequest");
  return {
    ...Object.fromEntries(managed.map((path) => [path, refuse])),
    "/etcdserverpb.Auth/AuthStatus": async () => {
      const { index, isEnabled } = node.access;
      return { header: new Headers(node).at(), enabled: isEnabled, authRevision: index };
    },
    "/etcdserverpb.Auth/Authenticate": async ({
      name,
      password,
    }: Message<"AuthenticateRequest">) => {
      // A client that is told this sends no token from then on, so an old copy must not say it.
      if (!node.access.isEnabled) await asEtcd(access.catchUp());
      if (!node.access.isEnabled) throw etcdError("authNotEnabled");
      // A login is kept while it waits to be compared, and a message may have megabytes.
      if (name.length + password.length > LOGIN_LENGTH_MAX) throw etcdError("wrongPassword");
      const session = access.startSession({ name, password });
      const token = await asEtcd(session, { unauthenticated: "wrongPassword" });
      return { header: new Headers(node).at(), token };
    },
  };
}
