/** The bounds of the exploration. */
import type { Scenario } from "./explore";
import { type Environment, type Fault, listingOf } from "./node";

const fault = (on: string, ...oneOf: Fault[]) => ({ on, oneOf });
const crash = (on: string) => fault(on, "crashes");
const wipe = (on: string) => fault(on, "loses its disk");
const anyFailure = (on: string) =>
  fault(on, "crashes", "loses its disk", "loses its log", "finds its log corrupt");
const newerBackup = (on: string) => fault(on, "gets a newer backup");
const leaveEvidence = (on: string) => fault(on, "stores a backup", "restarts with --cluster-id");
const onAll = (environment: Environment) => ({ a: environment, b: environment, c: environment });

/** The bounds for each commit. */
export const SMALL = {
  founding: {
    name: "founding with one failure",
    faults: [anyFailure("a")],
    outcomes: ["serves", "no_leader", "damaged", "not_all_empty"],
  },
  replacing: {
    name: "one failure in a running cluster",
    startsFounded: true,
    faults: [anyFailure("abc")],
    outcomes: ["serves"],
  },
  deletedLog: {
    name: "a deleted log beside two wiped disks",
    startsFounded: true,
    faults: [fault("a", "loses its log"), wipe("b"), wipe("c")],
    outcomes: ["serves", "no_leader"],
  },
  evidence: {
    name: "a backup of an earlier cluster that only one node sees",
    environments: { a: { listing: listingOf("earlier") } },
    faults: [crash("a")],
    outcomes: ["earlier_cluster", "not_all_empty"],
  },
  consent: {
    name: "an earlier cluster that the operator has given up",
    environments: onAll({ listing: listingOf("earlier"), abandonedClusters: ["earlier"] }),
    faults: [],
    outcomes: ["serves"],
  },
  forgottenFlag: {
    name: "--restore on only two nodes",
    environments: { a: { checksum: 1 }, b: { checksum: 1 } },
    faults: [crash("abc")],
    outcomes: ["not_all_empty"],
  },
  restoring: {
    name: "restoring while a newer backup reaches the nodes one by one",
    environments: onAll({ checksum: 1 }),
    faults: [newerBackup("a"), newerBackup("b"), newerBackup("c")],
    outcomes: ["serves", "backups_differ"],
  },
} satisfies Record<string, Scenario>;

/** The bounds of the release check. */
export const LARGE: readonly Scenario[] = [
  { name: "founding with two crashes", faults: [crash("abc"), crash("abc")], outcomes: ["serves"] },
  {
    name: "founding with one failure and two wiped disks",
    faults: [anyFailure("a"), wipe("b"), wipe("c")],
    outcomes: ["serves", "no_leader", "damaged", "not_all_empty"],
  },
  {
    name: "two failures in a running cluster",
    startsFounded: true,
    faults: [anyFailure("abc"), anyFailure("abc")],
    outcomes: ["serves", "no_leader"],
  },
  {
    name: "three wiped disks with a backup or a pinned ID on one node",
    startsFounded: true,
    faults: [leaveEvidence("a"), wipe("a"), wipe("b"), wipe("c")],
    outcomes: ["serves", "no_leader", "earlier_cluster", "pinned", "not_all_empty"],
  },
  {
    name: "restoring with one failure and two changing backups",
    environments: onAll({ checksum: 1 }),
    faults: [anyFailure("a"), newerBackup("a"), newerBackup("b")],
    outcomes: ["serves", "backups_differ", "no_leader", "data_remains", "damaged", "not_all_empty"],
  },
  {
    name: "`balsa restore` with one crash",
    environments: onAll({ checksum: 1, mustFound: true }),
    faults: [crash("a")],
    outcomes: ["serves", "cluster_running"],
  },
];
