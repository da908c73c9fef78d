/** What the quick and the slow tests of `listener` share. */
import { listen } from "../../../src/platform/net/listener";
import { credentialsOf } from "../../support/certificates";

export const HOST = "127.0.0.1";
export const { cert, key } = credentialsOf({ hosts: [HOST] });

const listeners = [];
export const stopListeners = () =>
  Promise.all(listeners.splice(0).map((listener) => listener.stop(0)));

/** A listener that responds with the name in the client's certificate. */
export function open({ credentials = { cert, key }, acceptsPlain = false, ...options } = {}) {
  const renewals = [];
  const certificate = { credentials, onRenewed: (renew) => renewals.push(renew) };
  const listener = listen({
    at: { host: HOST, port: 0 },
    name: "the test address",
    flag: "--test",
    tls: credentials && { certificate, acceptsPlain },
    fetch: (request) => new Response(listener.certificateName(request) ?? "anonymous"),
    idleTimeoutSeconds: 10,
    ...options,
  });
  listeners.push(listener);
  const renew = (renewed) => {
    certificate.credentials = renewed;
    for (const each of renewals) each();
  };
  return { listener, port: Number(listener.address.split(":")[1]), renew };
}
