import type { ActionKind } from "../scenario";

const FAULTS = ["cut", "cut", "loseResponses", "reset", "pause", "kill", "losePower"] as const;

interface Params {
  readonly fault: (typeof FAULTS)[number];
  /** Selects one of the running hosts, from 0 to 1. */
  readonly host: number;
  readonly ms: number;
}

/** A client's process, machine or network path fails. */
export const clientFault: ActionKind<Params> = {
  name: "client fault",
  group: "client",
  draw: (random) => ({
    fault: random.pick(FAULTS),
    host: random.next(),
    ms: Math.round(random.exponential(random.pick([200, 1000, 4000]))),
  }),
  perform(run, { fault, host: part, ms }) {
    const hosts = run.programs.fallibleHosts;
    const host = hosts[Math.floor(part * hosts.length)];
    if (host === undefined) return;
    const [node = run.programs.anyNode(host)] = host.peers;
    if (fault === "cut") host.cut(node);
    else if (fault === "loseResponses") host.cut(node, ["toClient"]);
    else if (fault === "reset") host.resetConnections();
    else host[fault]();
    run.later(ms, () => (fault === "pause" ? host.resume() : host.heal()));
  },
};
