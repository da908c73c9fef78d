/** The names by which the dashboard and the incident report call nodes. */
import { signal } from "@preact/signals";
import type { Transition } from "../../../client/index";
import { replaceNodeIds } from "../../../model/node-mentions";

/** It keeps former members, because the timeline still mentions them. */
const names = signal<ReadonlyMap<number, string>>(new Map());

/** Redraws the panels only if a name is new. */
export function learnNames(
  nodes: readonly { readonly id: number; readonly name?: string | null }[],
): void {
  const known = names.peek();
  const added = nodes.flatMap(({ id, name }) =>
    name && known.get(id) !== name ? [[id, name] as const] : [],
  );
  if (added.length > 0) names.value = new Map([...known, ...added]);
}

/** Returns the name, or else the ID. A node whose name has passed to a newer one gets both. */
export function nodeName(id: number): string {
  const name = names.value.get(id);
  if (name === undefined) return `${id}`;
  const isReplaced = [...names.value].some(([other, its]) => its === name && other > id);
  return isReplaced ? `${name} (ID ${id})` : name;
}

/** Replaces "node 5" with "node c" in a sentence that was composed with IDs. */
const withNodeNames = (text: string): string => replaceNodeIds(text, nodeName);

/** The reasons of enrollments and replacements are about the IDs themselves. */
export const namedReason = ({ machine, reason }: Transition): string =>
  machine === "enrollment" || machine.startsWith("member/") ? reason : withNodeNames(reason);

const PEER_MACHINES: ReadonlyMap<string, string> = new Map([
  ["link", "link to"],
  ["acceptance", "link from"],
  ["replicator", "replicator to"],
]);

/** Returns `link from b` for `acceptance/2`. */
export function machineTitle(machine: string): string {
  const [, kind = "", peer] = /^(\w+)\/(\d+)$/.exec(machine) ?? [];
  const title = PEER_MACHINES.get(kind);
  return title === undefined ? machine : `${title} ${nodeName(Number(peer))}`;
}
