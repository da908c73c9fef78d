/**
 * Sends the calls of `add` and `addMany` in their order, and lets concurrent ones share a write.
 *
 * A *group* of calls takes one turn in the client's order, and usually sends one write:
 *
 *     add(A), add(B), add(C)    one group, which is sent in the next microtask
 *     add(D, { signal })        a second group, whose line follows the first with `after`
 *     add(E), add(F), later     a third group, which gathers calls until those two have finished
 *
 * No add may fail only because others are slow. So a group waits for the earlier ones for at most
 * half of its timeout, and none waits for a call that needs several writes, which has no limit.
 *
 * The receipt of a call in a shared write is that write's key and an index. A node accepts it only
 * with the key of a session, which is the same for all accounts. So without a session, and after a
 * refusal, each call sends a write of its own.
 */

import { JOBS_PER_REQUEST_MAX } from "../../model/job-operations";
import { queueKey } from "../../model/queue/keys";
import { parseSessionKey } from "../../model/session";
import { type StandardSchema, validated } from "../arguments/schema";
import { parseValue } from "../arguments/storable";
import type { CallOptions } from "../http/call";
import { unsentError } from "../http/error-mapping";
import { jobAccess, tailAccesses } from "../keys/job-operations";
import { type RouteOperation, toCall } from "../keys/key-operation";
import { isClientError } from "../model/errors";
import { BATCHED_BYTES_MAX } from "../model/limits";
import { type AddedJobsAnswer, isAddedJobsAnswer } from "../model/responses";
import type { Access } from "../order/call-index";
import { Order, type Turn } from "../order/order";
import { AddCall, type EncodedJob, type Repeated, writeBytesMax } from "./add-call";
import type { AddManyOptions, AddResult } from "./options";
import type { QueueRef } from "./requests";

/** The calls of a group share the first one's deadline, so a later one loses at most this part. */
const GATHERING_TIMEOUT_SHARE = 0.01;

interface Member {
  readonly call: AddCall;
  readonly options: CallOptions;
  /** Null without a schema. */
  readonly validating: Promise<void> | null;
  readonly resolve: (results: AddResult[]) => void;
  readonly reject: (error: unknown) => void;
}

/** The group of each queue that still accepts calls. */
const openGroups = new WeakMap<Order, Map<string, AddGroup>>();

/** Adds the jobs in order, and returns a result for each. */
export function addJobs(
  queue: QueueRef,
  jobs: readonly EncodedJob[],
  options: AddManyOptions,
  schema: StandardSchema<unknown> | undefined,
): Promise<AddResult[]> {
  const { order, sessions } = queue.keyCalls;
  const call = new AddCall(queue, jobs, options.idempotencyKey ?? null);
  const add = () =>
    new Promise<AddResult[]>((resolve, reject) => {
      // Validation starts first, so the calls that a schema makes at once get earlier turns.
      const validating = schema ? validate(queue, jobs, schema) : null;
      // The group may fail before it waits for the schema.
      validating?.catch(() => {});
      const member = { call, options, validating, resolve, reject };
      if (openGroups.get(order)?.get(queue.name)?.tryJoin(member)) return;
      void new AddGroup(queue, order, member).run();
    });
  if (call.isRepeat) return sessions.repeats.withKey(options, add);
  const ownKeys: string[] = [];
  for (const { id } of jobs) if (id !== null) ownKeys.push(queueKey(queue.name, "jobs", id));
  return ownKeys.length > 0 ? sessions.repeats.withJobs(ownKeys, options, add) : add();
}

async function validate(
  { name }: QueueRef,
  jobs: readonly EncodedJob[],
  schema: StandardSchema<unknown>,
): Promise<void> {
  for (const { id, value } of jobs) {
    await validated(queueKey(name, "jobs", id ?? ""), parseValue(value), schema, "not_applied");
  }
}

export class AddGroup {
  private members: Member[];
  private readonly options: CallOptions;
  private readonly turn: Turn;
  private readonly tail: readonly Access[];
  /** What `turn` waits for: the tail, and then the jobs that have IDs. */
  private readonly accesses: Access[];
  private readonly ids = new Set<string>();
  private bytes = 0;
  private readonly bytesMax: number;
  private hasSent = false;

  constructor(
    private readonly queue: QueueRef,
    private readonly order: Order,
    private readonly first: Member,
  ) {
    const { call, options } = first;
    this.members = [first];
    this.options = { signal: options.signal, timeoutMs: options.timeoutMs };
    this.bytesMax = writeBytesMax(queue);
    this.tail = tailAccesses(queue.name);
    const { fitsOneWrite } = call;
    // Later calls find the turn by the accesses with which it enters.
    this.accesses = fitsOneWrite ? [...this.tail] : tailAccesses(queue.name, call.seed);
    this.turn = order.enter(this.accesses, this.options);
    this.replaceTail(this.tail);
    for (const job of call.jobs) this.include(job);
    // A repeat may get a cached result, which would not prove that the earlier lines were executed.
    if (!call.isRepeat && fitsOneWrite) this.turn.measureLine = () => this.measureLine();
    if (loneJobOf(call) === null) return;
    const groups = openGroups.get(order) ?? new Map<string, AddGroup>();
    openGroups.set(order, groups.set(queue.name, this));
  }

  /** Accepts a call if it has the same options, and overtakes no other call by joining. */
  tryJoin(member: Member): boolean {
    const { first, members, options, order, tail, turn } = this;
    const job = loneJobOf(member.call);
    if (job === null || (job.id !== null && this.ids.has(job.id))) return false;
    const { endsAtMs, startedAtMs } = turn.deadline;
    const mayJoin =
      members.length < JOBS_PER_REQUEST_MAX &&
      this.bytes + job.bytes <= this.bytesMax &&
      member.options.signal === options.signal &&
      member.options.timeoutMs === options.timeoutMs &&
      (member.validating === null) === (first.validating === null) &&
      order.calls.runtime.nowMs() - startedAtMs <=
        GATHERING_TIMEOUT_SHARE * (endsAtMs - startedAtMs) &&
      order.mayShare(
        turn,
        job.id === null ? tail : [...tail, jobAccess(this.queue.name, job.id, true)],
      );
    if (!mayJoin) return false;
    members.push(member);
    this.include(job);
    return true;
  }

  /** Settles all calls. It never rejects. */
  async run(): Promise<void> {
    try {
      // The calls of the current microtask join first.
      await undefined;
      if (this.first.validating !== null) await this.dropInvalid();
      const options = await this.waitForTurn();
      const [only, second] = this.members;
      if (second !== undefined) await this.sendShared(options);
      else
        only?.resolve(
          await only.call.send((jobs, repeated) => this.write(jobs, repeated, options)),
        );
    } catch (error) {
      this.close();
      const isShared = this.members.length > 1;
      for (const [index, { call, reject }] of this.members.entries()) {
        reject(call.errorOf(error, isShared ? index : undefined));
      }
    } finally {
      this.order.leave(this.turn);
    }
  }

  private include({ bytes, id }: EncodedJob): void {
    this.bytes += bytes;
    if (id === null) return;
    this.ids.add(id);
    const access = jobAccess(this.queue.name, id, true);
    this.accesses.push(access);
    this.order.extend(this.turn, access);
  }

  private replaceTail(tail: readonly Access[]): void {
    this.accesses.splice(0, tail.length, ...tail);
  }

  private close(): void {
    const groups = openGroups.get(this.order);
    if (groups?.get(this.queue.name) === this) groups.delete(this.queue.name);
  }

  /** A group that sends several writes, or one on its own route, cannot be part of a chain. */
  private measureLine(): number | null {
    const { bytes, members, queue } = this;
    const isOneWrite = members.length === 1 || queue.keyCalls.sessions.hasFreeSlot;
    return isOneWrite && bytes <= LINE_JOB_BYTES_MAX ? bytes + queue.name.length : null;
  }

  private async dropInvalid(): Promise<void> {
    this.close();
    const { members, order, turn } = this;
    const checks = members.map(async (member) => {
      try {
        await member.validating;
      } catch (error) {
        this.members = this.members.filter((other) => other !== member);
        member.reject(member.call.errorOf(error));
      }
    });
    await order.waitForSchemas(turn, Promise.all(checks));
  }

  /** Waits for the earlier calls, closes the group, and returns the options of its write. */
  private async waitForTurn(): Promise<CallOptions> {
    const { options, order, turn } = this;
    const waited = this.waitToSend();
    const isReleased = waited === true || (await waited);
    this.close();
    const hasUsedTime = waited !== true || this.first.validating !== null;
    return hasUsedTime ? order.optionsAfterWait(turn, isReleased, options) : options;
  }

  /** Like `Order.waitToSend`, but stops waiting for other adds after half of the timeout. */
  private waitToSend(): true | Promise<boolean> {
    const { first, order, queue, turn } = this;
    const { deadline } = turn;
    const halfwayAtMs = (deadline.startedAtMs + deadline.endsAtMs) / 2;
    const firstHalf = { ...deadline, endsAtMs: halfwayAtMs };
    const waited = order.waitToSend(turn, firstHalf);
    if (waited === true) return true;
    return waited.then((isReleased) => {
      // A suspension of the process extends the deadline of a wait.
      const extendedMs = deadline.endsAtMs + firstHalf.endsAtMs - halfwayAtMs;
      deadline.endsAtMs = Math.min(extendedMs, deadline.endsAtMsMax);
      if (isReleased || deadline.signal?.aborted) return isReleased;
      this.replaceTail(tailAccesses(queue.name, first.call.seed));
      return order.waitToSend(turn);
    });
  }

  /** Leaves the chain, in which only one write has a place, and waits for all earlier calls. */
  private async leaveChain(): Promise<void> {
    const { options, order, turn } = this;
    turn.measureLine = null;
    order.optionsAfterWait(turn, await this.waitToSend(), options);
  }

  /** An explicit `timeoutMs` limits the whole call, and the client's default each write. */
  private async write(jobs: readonly EncodedJob[], repeated: Repeated | null, first: CallOptions) {
    const { options, order, queue, turn } = this;
    const operation = addOperation(queue.name, jobs, repeated?.index);
    const send = async (bounds: CallOptions, inTurn?: Turn) => {
      const keyed = { ...bounds, idempotencyKey: repeated?.key };
      return (await queue.keyCalls.send(operation, hasResults(jobs), keyed, inTurn)).jobs;
    };
    if (!this.hasSent) {
      this.hasSent = true;
      return send(first, turn);
    }
    await this.leaveChain();
    if (options.timeoutMs === undefined) return send(options);
    const hasTime = order.calls.runtime.nowMs() < turn.deadline.endsAtMs;
    return send(order.optionsAfterWait(turn, hasTime, options));
  }

  private async sendShared(options: CallOptions): Promise<void> {
    const { members, queue, turn } = this;
    const jobs: EncodedJob[] = [];
    for (const { call } of members) jobs.push(...call.jobs);
    const operation = addOperation(queue.name, jobs);
    const keyedCall = (key: string) => {
      if (parseSessionKey(key) === null) throw unsentError("session_expired", "no session is open");
      return toCall(operation, hasResults(jobs), key);
    };
    let results: readonly AddResult[];
    try {
      results = (await queue.keyCalls.sendCall(keyedCall, options, turn)).jobs;
    } catch (error) {
      const { outcome, retryable } = isClientError(error)
        ? error.facts
        : { outcome: null, retryable: false };
      if (outcome !== "not_applied" || retryable) throw error;
      return this.sendSeparately();
    }
    for (const [index, { resolve }] of members.entries()) resolve(results.slice(index, index + 1));
  }

  /** Within this group's turn, an order of their own lets the calls form a chain. */
  private async sendSeparately(): Promise<void> {
    const { members, order, queue, turn } = this;
    await this.leaveChain();
    const options = order.optionsAfterWait(turn, true, this.options);
    const inner = new Order(queue.calls);
    const groups = members.map(
      (member) => new AddGroup(queue, inner, { ...member, options, validating: null }),
    );
    await Promise.all(groups.map((group) => group.run()));
  }
}

/** The rest of a line is for the name of the queue and for `after`. */
const LINE_JOB_BYTES_MAX = BATCHED_BYTES_MAX - 4_096;

/** Returns the job of a call that can share a write, or null. */
const loneJobOf = ({ given, isRepeat }: AddCall): EncodedJob | null =>
  (given.length === 1 && !isRepeat && given[0]) || null;

function addOperation(queue: string, jobs: readonly EncodedJob[], index?: number): RouteOperation {
  let [list, bytes] = ["", 0];
  for (const job of jobs) {
    list += bytes === 0 ? job.json : `,${job.json}`;
    bytes += job.bytes;
  }
  const repeat = index === undefined ? "" : `,"index":${index}`;
  const fields = `"add":${JSON.stringify(queue)},"jobs":[${list}]${repeat}`;
  // Only a `JsonText` can have a line break.
  const hasLine = bytes <= LINE_JOB_BYTES_MAX && !fields.includes("\n");
  return { method: "POST", route: "/v1/jobs/batch", members: fields, hasLine };
}

const hasResults =
  ({ length }: readonly EncodedJob[]) =>
  (part: unknown): part is AddedJobsAnswer =>
    isAddedJobsAnswer(part) && part.jobs.length === length;
