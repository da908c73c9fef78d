/**
 * A leader that steps down cannot say what becomes of the writes that it has appended and not
 * committed. Those who wait for them are told so at once: they could ask again elsewhere.
 */

import { decodeCommandIn } from "../../src/codec/entries";
import type { LogEntry } from "../../src/model/types";
import type { ClusterObserver, SimulatedNode } from "../../src/simulation/node";
import { fromCommand } from "../../src/simulation/write-call";
import type { Clients } from "./clients";
import { contextOf } from "./invariant";

/** What a node breaks that lets the callers of a former leader wait for their deadline. */
export const TOLD_AT_ONCE = "L told at once";

export function watchSteppedDown(
  clients: Clients,
  violate: (detail: string) => never,
): ClusterObserver {
  /** Commands that each leader has appended since it was elected. */
  const appended = new Map<SimulatedNode, LogEntry[]>();
  return {
    onAppended(node, entries) {
      const { commitIndex, leadership } = contextOf(node);
      if (leadership === null) return;
      const known = (appended.get(node) ?? []).filter(({ index }) => index > commitIndex);
      appended.set(node, [...known, ...entries.filter(({ kind }) => kind === "command")]);
    },
    onChanged(node, after, before) {
      if (after.leadership !== null || !before?.leadership) return;
      const commands = appended.get(node) ?? [];
      appended.delete(node);
      if (node.life.isOver) return;
      for (const entry of commands) {
        const { index } = entry;
        const command = fromCommand(decodeCommandIn(entry));
        // A leader proposes compactions of its own, which look like those of clients.
        if (command.op === "compact") continue;
        if (index <= after.commitIndex || !clients.awaits(node, command)) continue;
        violate(`node ${node.id} leads no more, and does not say so to who awaits entry ${index}`);
      }
    },
  };
}
