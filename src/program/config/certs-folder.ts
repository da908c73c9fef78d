/** `--certs`: one folder in place of the flags for TLS and the administrator's password. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { redactPem } from "../../base/certificates";
import { NODE_FOLDER } from "../../base/node-folder";
import { readWaivers } from "./exposure-config";
import { badFlag, type Flag, flag } from "./flags";

export const CERTS_FLAG: Flag = flag(
  "certs",
  "none",
  "this node's folder from balsa certs; turns TLS and authentication on",
  "Its files are the defaults of the other TLS flags and of `--admin-password-file`.",
);

/** Adds the flags that `--certs` stands for, unless they are set. Throws `bad_flag`. */
export function addCertsFolder(given: Map<string, string>): void {
  const folder = given.get(CERTS_FLAG.name);
  if (folder === undefined) return;
  const { ca, cert, key, password } = NODE_FOLDER;
  const has = (file: string): boolean => existsSync(join(folder, file));
  if (!has(cert)) {
    const advice = "name a readable folder from balsa certs, such as certs/nodes/a";
    throw badFlag(`--certs ${redactPem(folder)} has no ${cert}: ${advice}`);
  }
  const add = (files: Readonly<Record<string, string>>): void => {
    // A certificate from elsewhere never gets the folder's key.
    if (Object.keys(files).some((name) => given.has(name))) return;
    for (const [name, file] of Object.entries(files)) given.set(name, join(folder, file));
  };
  add({ "tls-cert": cert, "tls-key": key });
  add({ "peer-tls-cert": cert, "peer-tls-key": key });
  add({ "peer-tls-ca": ca });
  // Adding TLS to a cluster without accounts must not lock its clients out.
  if (has(password) && !readWaivers(given).includes("no-accounts")) {
    add({ "admin-password-file": password });
  }
}
