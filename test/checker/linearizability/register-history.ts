/** Histories of a correct store, run by random clients with random delays. */

import { revision } from "../../../src/model/types";
import type { Condition } from "../../../src/simulation/cluster/write-call";
import type { SeededRandom } from "../../support/seeded-random";
import type { Answer, Call, Operation } from "./history";
import { HistoryRecorder } from "./history";

export interface RegisterWorkload {
  readonly operations: number;
  readonly clients: number;
  readonly keys: number;
  /** Percentage of operations that get no response. */
  readonly lostPercent: number;
  /** Whether responses include revisions. */
  readonly tellsRevisions: boolean;
}

/** A minimal store that applies each operation atomically. */
export class Register {
  revision = 0;
  readonly items = new Map<string, { readonly value: string; readonly modRevision: number }>();

  apply(key: string, call: Call): Answer {
    const present = this.items.get(key);
    if (call.kind === "get") {
      return present === undefined ? { kind: "absent" } : { kind: "value", ...present };
    }
    if (!holds(call.condition, present?.modRevision ?? null)) {
      const modRevision = present?.modRevision ?? 0;
      return { kind: "preconditionFailed", modRevision, revision: this.revision };
    }
    if (call.kind === "delete") {
      const deleted = this.items.delete(key);
      if (deleted) this.revision++;
      return { kind: "deleted", deleted, revision: this.revision };
    }
    this.revision++;
    this.items.set(key, { value: call.value, modRevision: this.revision });
    return { kind: "set", revision: this.revision };
  }
}

function holds(condition: Condition | null, modRevision: number | null): boolean {
  if (condition === null) return true;
  return condition.kind === "keyIsAbsent"
    ? modRevision === null
    : modRevision === condition.revision;
}

/** Generates a history in which each operation takes effect between its request and response. */
export function registerHistory(random: SeededRandom, workload: RegisterWorkload): Operation[] {
  const store = new Register();
  const recorder = new HistoryRecorder();
  const lastSeen = new Map<string, number>();
  const agenda: { at: number; client: number; act: (at: number) => void }[] = [];
  const plan = (client: number, at: number, act: (at: number) => void) =>
    agenda.push({ at, client, act });
  const delay = () => 1 + Math.floor(-Math.log(1 - random.random()) * 100);
  let invocation = 0;

  const invoke = (client: number) => (invokedAt: number) => {
    if (invocation === workload.operations) return;
    invocation++;
    const key = `key ${random.below(workload.keys)}`;
    const call = randomCall(random, `v${invocation}`, lastSeen.get(key) ?? 0);
    const pending = recorder.begin({ client: `client ${client}`, key, call, invokedAt });
    const isLost = random.below(100) < workload.lostPercent;
    const takesEffect = !isLost || random.below(2) === 0;
    plan(client, invokedAt + delay(), (at) => {
      const answer = takesEffect ? store.apply(key, call) : null;
      if (answer !== null && "modRevision" in answer) lastSeen.set(key, answer.modRevision ?? 0);
      if (answer === null || isLost) return plan(client, at + delay(), invoke(client));
      return plan(client, at + delay(), (returnedAt) => {
        pending.succeed(workload.tellsRevisions ? answer : silent(answer), returnedAt);
        plan(client, returnedAt + delay(), invoke(client));
      });
    });
  };
  for (let client = 0; client < workload.clients; client++) plan(client, delay(), invoke(client));
  runAll(agenda);
  return [...recorder.operations];
}

function runAll(agenda: { at: number; client: number; act: (at: number) => void }[]): void {
  while (agenda.length > 0) {
    let first = 0;
    for (let at = 1; at < agenda.length; at++) {
      if ((agenda[at]?.at ?? 0) < (agenda[first]?.at ?? 0)) first = at;
    }
    const [next] = agenda.splice(first, 1);
    next?.act(next.at);
  }
}

function randomCall(random: SeededRandom, value: string, seen: number): Call {
  const atSeen: Condition = { kind: "revisionIs", revision: revision(seen) };
  const condition = random.pick([null, null, atSeen, { kind: "keyIsAbsent" } as const]);
  const kind = random.below(10);
  if (kind < 4) return { kind: "get" };
  return kind < 9 ? { kind: "set", value, condition } : { kind: "delete", condition };
}

/** Removes the revisions from a response. */
function silent(answer: Answer): Answer {
  const { kind } = answer;
  if (kind === "value" || kind === "preconditionFailed") {
    return kind === "value"
      ? { ...answer, modRevision: null }
      : { ...answer, modRevision: null, revision: null };
  }
  return kind === "absent" ? answer : { ...answer, revision: null };
}
