import { committedConfigurationEntry } from "../../../src/machines/raft/context";
import { type ConfigurationEntry, type LogIndex, logIndex } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { EntrySummary } from "../../../src/store/ports";
import { CONFIGURATION_MATCHES_LOG } from "../check-names";
import { configurationText } from "../models/fold";
import type { Invariant } from "./invariant";

/**
 * A node uses the latest configuration in its log, committed or not (Raft §6), and reverts it
 * if the entry is truncated. A snapshot keeps the configuration in effect at its last index.
 */
export const configurationsOfLog: Invariant = {
  name: CONFIGURATION_MATCHES_LOG,
  watch: ({ fold, globalState }, violate) => {
    const inLog = new Map<SimulatedNode, readonly ConfigurationEntry[]>();
    const note = (node: SimulatedNode, first: number, entries: readonly InLog[]) => {
      const kept = (inLog.get(node) ?? []).filter(({ index }) => index < first);
      const added = entries.flatMap(({ configuration, index }) =>
        configuration === null ? [] : [{ configuration, index }],
      );
      inLog.set(node, [...kept, ...added]);
    };
    /** All that are in a node's log or in what its snapshot stands for, the founders' first. */
    const heldBy = (node: SimulatedNode, snapshotIndex: LogIndex) => {
      const behind = (inLog.get(node) ?? []).filter(
        ({ index }) => index > snapshotIndex && index <= node.witness.lastIndex,
      );
      return [...fold.configurationsAt(snapshotIndex), ...behind];
    };
    return {
      onBooted(node) {
        note(node, 0, node.running?.recovered.entries ?? []);
      },
      onAppended(node, entries) {
        note(node, entries[0]?.index ?? Number.POSITIVE_INFINITY, entries);
      },
      onChanged(node, context, before) {
        const { configurations, snapshot } = context;
        const isSame = configurations === before?.configurations && snapshot === before.snapshot;
        if (isSame || node.process.isOver) return;
        const snapshotIndex = snapshot?.lastIndex ?? NONE;
        const held = heldBy(node, snapshotIndex).map(configurationText);
        const inContext = configurations.map(configurationText);
        const known = inContext.join("; ");
        if (held.slice(-inContext.length).join("; ") !== known) {
          violate(`node ${node.id} uses configuration ${known}; its log has ${held.join("; ")}`);
        }
        const { index } = committedConfigurationEntry(context);
        if (index > context.commitIndex && index > globalState.committedIndex) {
          violate(`node ${node.id} trusts the uncommitted configuration at ${index}`);
        }
        if ((configurations[0]?.index ?? NONE) > snapshotIndex) {
          violate(`node ${node.id} has ${known} but no configuration for ${snapshotIndex}`);
        }
      },
    };
  },
};

type InLog = Pick<EntrySummary, "configuration" | "index">;
const NONE = logIndex(0);
