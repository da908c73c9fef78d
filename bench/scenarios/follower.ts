/** Requests sent to a follower. */
import { type Load, setsOfNewKeys } from "../load/load";
import { loadScenario } from "../scenario";

const PRESENT_KEYS = 10_000;
const viaFollower: Load = { ...setsOfNewKeys, target: "follower" };

export default loadScenario({
  name: "follower",
  order: 60,
  title: "Through a follower",
  about:
    "All clients connect to a follower. It forwards sets to the leader, and serves linearizable " +
    "gets itself after requesting a read index from the leader.",
  axis: "load",
  peers: ["balsa", "etcd"],
  presentKeys: PRESENT_KEYS,
  variants: [
    { name: "set, 64", load: viaFollower },
    { name: "set, 256", load: { ...viaFollower, connections: 256 } },
    {
      name: "get, 64",
      load: { ...viaFollower, setPercent: 0, keys: { kind: "present", count: PRESENT_KEYS } },
    },
  ],
});
