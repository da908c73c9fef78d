/**
 * Cron schedules on a queue. The key `schedules/NAME` holds a schedule and its next due time. A
 * delayed job in the queue `ticks` adds the run and the next tick in one transaction.
 */
import type { Namespace, Transaction } from "balsa";
import { Cron } from "croner";

/** Raise `version` with every change. A `cron` of null stops the schedule. */
export type Schedule = { version: number; cron: string | null; timezone: string };
export type Run = { dueAtMs: number };

/** `dueAtMs` is the next due time, if any. `afterMs` never decreases, even if clocks differ. */
type State = Schedule & { afterMs: number; dueAtMs: number | null };

const tickId = (name: string, { version, dueAtMs }: State) => `${name}/${version}/${dueAtMs}`;

function plan({ version, cron, timezone }: Schedule, afterMs: number): State {
  const options = { timezone, fixedTimeRule: "no-wildcard" } as const;
  const next = cron === null ? null : new Cron(cron, options).nextRun(new Date(afterMs));
  return { version, cron, timezone, afterMs, dueAtMs: next?.getTime() ?? null };
}

/** Writes nothing if the tick exists. */
async function addTick(tx: Transaction, name: string, state: State, nowMs: number) {
  if (state.dueAtMs === null) return;
  const delayMs = Math.max(0, state.dueAtMs - nowMs);
  await tx.queue("ticks").add(name, { id: tickId(name, state), delayMs });
}

async function save(tx: Transaction, name: string, state: State, nowMs: number) {
  tx.set(`schedules/${name}`, state);
  await addTick(tx, name, state, nowMs);
}

/** Has no effect if a higher version is stored, so every process can call it at startup. */
export function setSchedule(client: Namespace, name: string, schedule: Schedule, now = Date.now) {
  return client.transact(async (tx) => {
    const old = (await tx.get<State>(`schedules/${name}`))?.value;
    if (old && old.version > schedule.version) return;
    if (old?.version === schedule.version) {
      const isSame = old.cron === schedule.cron && old.timezone === schedule.timezone;
      if (!isSame) throw new Error(`the schedule ${name} has changed, so raise its version`);
      // Rewriting the schedule would make processes that start together conflict with each other.
      return addTick(tx, name, old, now()); // Restores a tick that was deleted by hand.
    }
    const state = plan(schedule, Math.max(now(), old?.afterMs ?? 0));
    if (schedule.cron !== null && !state.dueAtMs) throw new Error(`${schedule.cron} is never due`);
    // A change keeps a run that is already due.
    if (schedule.cron !== null && old?.dueAtMs && old.dueAtMs <= now()) state.dueAtMs = old.dueAtMs;
    await save(tx, name, state, now());
  });
}

/** Starts a worker that adds a `Run` to the queue `name` whenever the schedule `name` is due. */
export function runSchedules(client: Namespace, now = Date.now) {
  const tick = ({ id, value: name }: { id: string; value: string }) =>
    client.transact(async (tx) => {
      const state = (await tx.get<State>(`schedules/${name}`))?.value;
      // This tick has already run, or the schedule has changed.
      if (!state?.dueAtMs || tickId(name, state) !== id) return;
      const { dueAtMs } = state;
      await tx.queue<Run>(name).add({ dueAtMs }, { id: new Date(dueAtMs).toISOString() });
      await save(tx, name, plan(state, Math.max(now(), dueAtMs)), now());
    });
  return client.queue<string>("ticks").work(tick, {
    maxAttempts: Number.POSITIVE_INFINITY,
    maxBackoffMs: 10_000,
    onEvent: (event) => event.error && console.error(event.message),
  });
}
