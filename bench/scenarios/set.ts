/** Sets, from one client to a thousand. */
import { setsOfNewKeys } from "../load/load";
import { loadScenario } from "../scenario";

const CONNECTIONS = [1, 16, 64, 256, 1000];

export default loadScenario({
  name: "set",
  order: 10,
  title: "Sets",
  about:
    "Clients write 256-byte values to new keys through the leader. Every acknowledged write is " +
    "on disk on a majority of the nodes, or on the single node for Redis.",
  axis: "connections",
  peers: ["balsa", "etcd", "redis", "floor"],
  variants: CONNECTIONS.map((connections) => ({
    name: `${connections}`,
    load: { ...setsOfNewKeys, connections },
  })),
});
