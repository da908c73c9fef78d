/** A cluster of three nodes with mutual TLS on every port. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { credentialsOf } from "../../support/certificates";
import { Cluster, type ClusterOptions } from "./cluster";

interface SecureOptions extends ClusterOptions {
  readonly flags: (folder: string) => readonly string[];
}

export function createSecureCluster(options: SecureOptions): Cluster {
  const { ca, cert, key } = credentialsOf({ hosts: ["127.0.0.1", "node-1", "node-2", "node-3"] });
  const files = { "tls-cert": cert, "tls-key": key, "tls-client-ca": ca, "peer-tls-ca": ca };
  const cluster = new Cluster({
    ...options,
    flags: (folder) => [
      ...Object.keys(files).flatMap((flag) => [`--${flag}`, join(folder, flag)]),
      ...options.flags(folder),
    ],
  });
  for (const [flag, text] of Object.entries(files)) writeFileSync(join(cluster.folder, flag), text);
  return cluster;
}
