/**
 * Checks that a leader that steps down immediately reports its uncommitted writes as unknown, so
 * that clients can retry elsewhere.
 */

import { decodeEntryCommand } from "../../../src/codec/entries";
import type { LogEntry } from "../../../src/model/types";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import { fromCommand } from "../../support/write-call";
import { contextOf } from "../invariants/invariant";
import type { Clients } from "../workloads/clients";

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
      if (node.process.isOver) return;
      for (const entry of commands) {
        const { index } = entry;
        const command = fromCommand(decodeEntryCommand(entry));
        // A leader proposes compactions of its own, which look like those of clients.
        if (command.op === "compact") continue;
        if (index <= after.commitIndex || !clients.awaits(node, command)) continue;
        violate(`node ${node.id} stepped down without failing the request for entry ${index}`);
      }
    },
  };
}
