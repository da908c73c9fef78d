/** Linearizable gets. */
import { setsOfNewKeys } from "../load/load";
import { loadScenario } from "../scenario";

const PRESENT_KEYS = 10_000;

export default loadScenario({
  name: "get",
  order: 20,
  title: "Linearizable gets",
  about:
    "Clients read random keys out of 10,000 from the leader, which first confirms its " +
    "leadership with a quorum. Redis needs no confirmation, and the baseline returns a constant.",
  axis: "connections",
  peers: ["balsa", "etcd", "redis", "floor"],
  presentKeys: PRESENT_KEYS,
  variants: [1, 64, 256].map((connections) => ({
    name: `${connections}`,
    load: {
      ...setsOfNewKeys,
      connections,
      setPercent: 0,
      keys: { kind: "present", count: PRESENT_KEYS },
    },
  })),
});
