/** The certificates of clusters with TLS, which are the same for Balsa and etcd. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { credentialsOf } from "../../test/support/certificates";
import type { ClientTls } from "../fleet/instance";

export const clientTlsOf = (account: string): ClientTls =>
  credentialsOf({ name: account, isServer: false });

/** Returns the paths of the files. */
export function writeNodeCertificate(folder: string, id: number): Record<keyof ClientTls, string> {
  const credentials = credentialsOf({ name: `node-${id}`, hosts: ["127.0.0.1", "localhost"] });
  const write = (part: keyof ClientTls): string => {
    const path = join(folder, `node-${id}.${part}`);
    writeFileSync(path, credentials[part], { mode: 0o600 });
    return path;
  };
  return { ca: write("ca"), cert: write("cert"), key: write("key") };
}
