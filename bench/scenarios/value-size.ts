/** Sets of larger values. */
import { setsOfNewKeys } from "../load/load";
import { loadScenario } from "../scenario";

const KIB = 1024;
/** A fixed key set, because new keys would exhaust memory before the last round. */
const KEYS = 1_000;

export default loadScenario({
  name: "value-size",
  order: 50,
  title: "Larger values",
  about:
    "Clients set random keys out of 1,000 over 64 connections. Balsa and etcd write each value " +
    "three times, and Redis writes it once.",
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
