/** Handlers of etcd's Auth service. Only sign-in is supported: `balsa auth` manages accounts. */
import type { Handlers } from "./calls";
import { etcdError, withErrors } from "./errors";
import { METHODS } from "./protocol/methods";

const refuse = () => Promise.reject(etcdError("managedElsewhere"));
const unsupportedMethods = Object.entries(METHODS).filter(
  ([, { request }]) => request === "AccountRequest",
);

export const authHandlers = {
  ...Object.fromEntries(unsupportedMethods.map(([path]) => [path, refuse])),

  "/etcdserverpb.Auth/AuthStatus": async (_, { headers, service }) => {
    const { index, isEnabled } = service.node.access;
    return { header: headers.current(), enabled: isEnabled, authRevision: index };
  },

  "/etcdserverpb.Auth/Authenticate": async ({ name, password }, call) => {
    const token = await withErrors(call.send({ kind: "signIn", name, password }), {
      unauthenticated: "wrongPassword",
    });
    if (token === null) throw etcdError("authNotEnabled");
    return { header: call.headers.current(), token };
  },
} satisfies Handlers;
