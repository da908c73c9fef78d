/** Gets and sets together. */
import { setsOfNewKeys } from "../load/load";
import { loadScenario } from "../scenario";

const PRESENT_KEYS = 10_000;

export default loadScenario({
  name: "mix",
  order: 40,
  title: "Gets and sets mixed",
  about:
    "Clients send linearizable gets and sets for random keys out of 10,000, over 64 " +
    "connections.",
  axis: "gets/sets",
  peers: ["balsa", "etcd"],
  presentKeys: PRESENT_KEYS,
  variants: [50, 10].map((setPercent) => ({
    name: `${100 - setPercent}/${setPercent}`,
    load: { ...setsOfNewKeys, setPercent, keys: { kind: "present", count: PRESENT_KEYS } },
  })),
});
