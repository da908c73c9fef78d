/** Conditions and moves that several lessons share. */
import { type Wait, wait } from "../engine/script";
import type { World } from "../engine/world";

/** The pace of a wait for an election timer. */
export const TIMER_PACE = 4;

/** Returns the leader, and the first two other nodes. */
export function castOf(world: World) {
  const leader = world.leader ?? 1;
  const others = world.ids.filter((id) => id !== leader);
  const [first = 0, second = 0] = others;
  return { leader, first, second, others };
}

export const lastIndex = (world: World, id: number): number => world.contextOf(id).log.lastIndex;

/** Whether all these nodes know that the whole log of the leader is committed. */
export function haveCaughtUp(world: World, ids: readonly number[]): boolean {
  const { leader } = world;
  if (leader === null) return false;
  return ids.every((id) => world.contextOf(id).commitIndex === lastIndex(world, leader));
}

/** Waits until one of these nodes has won an election. */
export function* electionAmong(world: World, ids: readonly number[]): Generator<Wait, number> {
  const isCampaigning = (id: number) => world.contextOf(id).election !== null;
  const hasLeader = () => ids.includes(world.leader ?? 0);
  yield wait(
    "No heartbeats arrive, so the election timers, the rings around the nodes, run down.",
    () => hasLeader() || ids.some(isCampaigning),
    TIMER_PACE,
  );
  yield wait("A timer has run out. Watch who requests votes, and who gets them.", hasLeader, 1.5);
  return world.leader ?? 0;
}

/** Writes through a node and waits for the result. Returns whether the write was confirmed. */
export function* write(world: World, node: number, pair: string, text: string, pace = 1) {
  const [key = "", value = ""] = pair.split("=");
  const request = world.clients.write(node, key, value);
  yield wait(text, () => request.status !== "pending", pace);
  return request.status === "done";
}
