/** The identity of a data directory, written once at the first start. */

import { MalformedError } from "../../codec/byte-reader";
import { type Field, recordOf } from "../../codec/byte-writer";
import { packFields, unpackFields } from "../../codec/field-types";
import { isSameCluster } from "../../model/cluster-id";
import { FatalError, StartupError } from "../../model/errors";
import {
  type Address,
  type ClusterId,
  type Configuration,
  clusterId,
  diskId,
  foundedBy,
  type NodeId,
  nodeId,
} from "../../model/types";
import type { FileSystem, Identity } from "../ports";
import { encodePreamble, REPLACE_THIS_NODE, readRecordFile, replaceFile } from "./data-files";

const FORMAT = { magic: "BALSAIDN", version: 1 } as const;
export const IDENTITY_FILE = "identity.balsa";
const FILE = { name: IDENTITY_FILE, format: FORMAT, subject: "identity" } as const;
/** Longest id or address. Units: UTF-16 units. */
const TEXT_MAX = 512;

/** What is written down; the incarnation stands beside the hard state, which has room to grow. */
export type StoredIdentity = Omit<Identity, "incarnation">;

/** The identity that the flags name; null where a restart takes what is stored. */
export interface ClaimedIdentity {
  readonly nodeId: NodeId;
  readonly clusterId: ClusterId | null;
  /** Only for the first start. */
  readonly founders: Configuration | null;
  /** The id by the claimed token; `backup` is the checksum of the one it was founded from. */
  readonly clusterIdOf?: (founders: Configuration, backup: number | null) => ClusterId;
}

export function writeIdentity(fileSystem: FileSystem, identity: StoredIdentity): void {
  const members = identity.founders.voters.flatMap((member) => [member.id, member.peerAddress]);
  const payload = packFields([
    identity.nodeId,
    identity.clusterId,
    identity.diskId,
    identity.founders.voters.length,
    ...members,
    ...withoutLastNulls([identity.restoredFrom, identity.listen, identity.configured]),
  ]);
  replaceFile(fileSystem, IDENTITY_FILE, [encodePreamble(FORMAT), recordOf(payload)]);
}

/**
 * Notes that the peer port listens elsewhere from now on, so that the address which the others were
 * told at the first start is no longer valid.
 */
export const noteMove = (fileSystem: FileSystem, identity: StoredIdentity, listen: Address) =>
  writeIdentity(fileSystem, { ...identity, listen, configured: null });

/** Omits trailing nulls, as earlier versions did. */
const withoutLastNulls = (fields: readonly Field[]): readonly Field[] =>
  fields.slice(0, fields.findLastIndex((field) => field !== null) + 1);

/** Errors: `FatalError` `identity_corrupted`. */
export function readIdentity(fileSystem: FileSystem): StoredIdentity {
  const path = fileSystem.describe(IDENTITY_FILE);
  try {
    return decodeIdentity(readRecordFile(fileSystem, FILE));
  } catch (error) {
    if (error instanceof MalformedError) throw corrupted(path, error.message);
    throw error;
  }
}

/** Errors: `StartupError` `wrong_node` or `wrong_cluster` when the claim is not what is stored. */
export function checkIdentity(
  stored: StoredIdentity,
  claimed: ClaimedIdentity,
  directory: string,
): void {
  if (stored.nodeId !== claimed.nodeId) {
    throw new StartupError(
      "wrong_node",
      `${directory} belongs to node ${stored.nodeId}, not to node ${claimed.nodeId}: ` +
        `start with --id ${stored.nodeId} or name another --data directory`,
    );
  }
  const claimedId = claimedClusterId(stored, claimed);
  if (claimedId && !isSameCluster(claimedId, stored.clusterId)) {
    throw new StartupError(
      "wrong_cluster",
      `${directory} belongs to cluster ${stored.clusterId}, not to ${claimedId}: give ` +
        "the --cluster-token of its first start, or name another --data directory",
    );
  }
}

/**
 * The id depends on the founders' first addresses, even if they have moved. null where nothing is
 * claimed, and for a node that joined: it does not know all that the id was made of.
 */
function claimedClusterId(
  { founders, nodeId, restoredFrom }: StoredIdentity,
  { clusterId, clusterIdOf }: ClaimedIdentity,
): ClusterId | null {
  if (clusterId === null || !founders.voters.some(({ id }) => id === nodeId)) return null;
  return clusterIdOf?.(founders, restoredFrom) ?? clusterId;
}

export function missingIdentity(path: string): FatalError {
  return corrupted(path, "the file is missing beside a log or a vote");
}

function decodeIdentity(payload: Uint8Array): StoredIdentity {
  const reader = unpackFields(payload, "identity");
  const identity = {
    nodeId: nodeId(reader.positive()),
    clusterId: clusterId(reader.text(TEXT_MAX)),
    diskId: diskId(reader.text(TEXT_MAX)),
  };
  const voters = Array.from({ length: reader.integer() }, () => ({
    id: nodeId(reader.positive()),
    peerAddress: reader.text(TEXT_MAX),
    diskId: null,
  }));
  const restoredFrom = !reader.isAtEnd ? (reader.nil() ? null : reader.integer()) : null;
  const listen = !reader.isAtEnd ? (reader.nil() ? null : reader.text(TEXT_MAX)) : null;
  const configured = !reader.isAtEnd ? (reader.nil() ? null : reader.text(TEXT_MAX)) : null;
  reader.end();
  return { ...identity, founders: foundedBy(voters), restoredFrom, listen, configured };
}

function corrupted(path: string, reason: string): FatalError {
  return new FatalError("identity_corrupted", `${path}: ${reason}`, {
    file: path,
    nextStep: REPLACE_THIS_NODE,
  });
}
