/** Sets of larger values. */
import { setsOfNewKeys } from "../load/load";
import { loadScenario } from "../scenario";

const KIB = 1024;
/** A fixed key set, because new keys would exhaust memory before the last round. */
const KEYS = 1_000;

export default loadScenario({
  name: "value-size",
  place: 50,
  title: "Larger values",
  about:
    "Sets of 1,000 keys at random, at 64 connections; every value goes to three disks, " +
    "to Redis's one.",
  axis: "value",
  peers: ["balsa", "etcd", "redis"],
  variants: [10, 100].map((size) => ({
    name: `${size} KiB`,
    load: {
      ...setsOfNewKeys,
      valueBytes: size * KIB,
      keys: { kind: "present", count: KEYS },
    },
  })),
});
