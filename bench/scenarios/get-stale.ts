/** Stale gets, served from a node's local state. */
import { setsOfNewKeys } from "../load/load";
import { loadScenario } from "../scenario";

const PRESENT_KEYS = 10_000;

export default loadScenario({
  name: "get-stale",
  order: 30,
  title: "Stale gets",
  about:
    "Clients read the same keys from a node's local state with `consistency=stale`. etcd calls " +
    "these reads serializable.",
  axis: "connections",
  peers: ["balsa", "etcd"],
  presentKeys: PRESENT_KEYS,
  variants: [64, 256].map((connections) => ({
    name: `${connections}`,
    load: {
      ...setsOfNewKeys,
      connections,
      setPercent: 0,
      isStale: true,
      keys: { kind: "present", count: PRESENT_KEYS },
    },
  })),
});
