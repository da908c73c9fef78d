/** Derives the identity of a new cluster from the settings that all founding members share. */
import { utf8Bytes } from "../base/bytes";
import { createSha256 } from "../base/sha256";
import { type ClusterId, clusterId, type Member } from "../model/types";

const ID_BYTES = 16;

/**
 * Returns the first 128 bits of the SHA-256 of the token, the sorted founding members and the
 * `origin`, if any: the checksum of the restored backup, or a founding seed. Named founders need no
 * seed, because they include their disk IDs.
 */
export function deriveClusterId(
  token: string,
  founders: readonly Member[],
  origin: number | null = null,
): ClusterId {
  const members = founders
    .map(({ diskId, id, peerAddress }) => `${id}=${peerAddress}${diskId ? `/${diskId}` : ""}`)
    .sort();
  const hash = createSha256();
  hash.update(utf8Bytes(JSON.stringify([token, members, ...(origin === null ? [] : [origin])])));
  return clusterId(hash.digest().subarray(0, ID_BYTES).toHex());
}
