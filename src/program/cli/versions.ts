/** Describes the versions of the nodes below the tables of `status` and `members`. */
import { escapeControls } from "../../base/control-characters";

interface VersionedNode {
  readonly id: number;
  readonly version?: string | null | undefined;
}

/** Returns one line per version, or nothing if no node has reported one. */
export function describeVersions(nodes: readonly VersionedNode[]): string {
  if (!nodes.some(({ version }) => version)) return "";
  const idsByVersion = new Map<string, number[]>();
  for (const { id, version } of nodes) {
    const name = escapeControls(version ?? "unknown");
    idsByVersion.getOrInsert(name, []).push(id);
  }
  const lines = [...idsByVersion].map(
    ([version, ids]) =>
      `Version ${version}: ${ids.length > 1 ? "nodes" : "node"} ${ids.join(", ")}\n`,
  );
  return `\n${lines.join("")}`;
}
