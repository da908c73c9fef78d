/** Tells who changes what: each request that may change something, without values. */

import type { ChangeAnswer, NodeHandle, TxnAnswer, TxnOptions } from "../actors/node-handle";
import type { Access, Account, ReadAccess } from "../model/account";
import type {
  AccessCommand,
  CommandResult,
  GrantCommand,
  KeyCommand,
  RevokeCommand,
} from "../model/command";
import { type Outcome, RequestError, type RequestErrorCode } from "../model/errors";
import { textOfKey } from "../model/key";
import { isWriting, type KeySpan, type Operation, type Txn } from "../model/txn";
import type { AccountId, Key, MembershipChange, NodeId, Revision } from "../model/types";
import type { AccountChange } from "./guarded-node";
import { GuardedNode } from "./guarded-node";

export interface AuditRecord {
  /** null for a caller without an account. */
  readonly account: string | null;
  readonly action: string;
  /** What was to be changed: keys, a member, accounts. A range is its first key and its end. */
  readonly of: readonly (string | number | readonly string[])[];
  readonly outcome: Outcome;
  /** Why it was refused, or is unknown. */
  readonly code?: RequestErrorCode;
  readonly revision?: Revision;
}
export type Audit = (record: AuditRecord) => void;

export class AuditedNode extends GuardedNode {
  constructor(
    node: NodeHandle,
    account: AccountId,
    isExpired: (account: Account) => boolean,
    private readonly audit: Audit,
  ) {
    super(node, account, isExpired);
  }

  override propose(command: KeyCommand, timeoutMs: number): Promise<CommandResult> {
    const done = super.propose(command, timeoutMs);
    return this.#told(command.op, [shown(command.key)], done, resultOf);
  }
  override transact(txn: Txn, options: TxnOptions): Promise<TxnAnswer> {
    const done = super.transact(txn, options);
    if (!isWriting(txn)) return done;
    return this.#told("txn", writesIn(txn), done, ({ result }) => resultOf(result));
  }
  override changeLease(
    command: GrantCommand | RevokeCommand,
    timeoutMs: number,
  ): Promise<CommandResult> {
    const done = super.changeLease(command, timeoutMs);
    const leases = command.op === "revoke" ? command.leases.map(String) : [];
    return this.#told(`${command.op} lease`, leases, done, (result) => ({
      ...resultOf(result),
      ...(result.kind === "granted" && { of: [String(result.lease)] }),
    }));
  }
  override compactHistory(revision: Revision, timeoutMs: number): Promise<CommandResult> {
    return this.#told("compact", [revision], super.compactHistory(revision, timeoutMs), resultOf);
  }
  override changeMembers(change: MembershipChange, timeoutMs: number): Promise<ChangeAnswer> {
    const done = super.changeMembers(change, timeoutMs);
    return this.#told(`${change.kind} member`, [change.id], done, () => APPLIED);
  }
  override transferLeadership(to: NodeId | null, timeoutMs: number): Promise<NodeId> {
    const done = super.transferLeadership(to, timeoutMs);
    return this.#told("transfer leadership", to === null ? [] : [to], done, () => APPLIED);
  }
  /** A change by a caller without the right ends here already. */
  override readAccess(timeoutMs: number, change?: AccountChange): Promise<ReadAccess> {
    const done = super.readAccess(timeoutMs);
    return change === undefined ? done : this.#told(change.action, change.of, done, () => null);
  }
  override changeAccess(command: AccessCommand, timeoutMs: number): Promise<CommandResult> {
    const { action, names } = changeOf(this.access.access, command.access);
    return this.#told(action, names, super.changeAccess(command, timeoutMs), resultOf);
  }

  /** Records how `done` ends; nothing where `outcomeIn` answers null. */
  #told<Answer>(
    action: string,
    of: AuditRecord["of"],
    done: Promise<Answer>,
    outcomeIn: (answer: Answer) => (Pick<AuditRecord, "outcome"> & Partial<AuditRecord>) | null,
  ): Promise<Answer> {
    const about = { account: this.ownAccount?.name ?? null, action, of };
    done.then(
      (answer) => {
        const outcome = outcomeIn(answer);
        if (outcome !== null) this.audit({ ...about, ...outcome });
      },
      (error: unknown) => {
        const isKnown = error instanceof RequestError;
        const failed = isKnown
          ? { outcome: error.facts.outcome, code: error.code }
          : ({ outcome: "unknown" } as const);
        this.audit({ ...about, ...failed });
      },
    );
    return done;
  }
}

/** What a change does, and to which accounts; enabling may also add the first administrator. */
function changeOf(before: Access, after: Access) {
  const namesIn = ({ accounts }: Access, other: Access) =>
    accounts.filter((account) => !other.accounts.includes(account)).map(({ name }) => name);
  const names = [...new Set([...namesIn(after, before), ...namesIn(before, after)])];
  const size = after.accounts.length - before.accounts.length;
  const verb = size === 0 ? "change" : size > 0 ? "add" : "remove";
  if (after.isEnabled === before.isEnabled) return { action: `${verb} account`, names };
  return { action: `${after.isEnabled ? "en" : "dis"}able accounts`, names };
}

const APPLIED = { outcome: "applied" } as const;

function resultOf(result: CommandResult): Pick<AuditRecord, "outcome" | "code" | "revision"> {
  switch (result.kind) {
    case "refused":
      return result.reason === "forbidden"
        ? { outcome: "not_applied", code: "forbidden" }
        : { outcome: "not_applied" };
    case "preconditionFailed":
    case "idempotencyMismatch":
      return { outcome: "not_applied" };
    default:
      return { outcome: "applied", revision: result.revision };
  }
}

const shown = (key: Key): string => textOfKey(key) ?? `base64:${btoa(key)}`;

const shownSpan = ({ end, key }: KeySpan) => (end === null ? shown(key) : [shown(key), shown(end)]);

/** What either branch may write. */
const writesIn = ({ failure, success }: Txn): AuditRecord["of"] =>
  [...success, ...failure].flatMap((operation: Operation) => {
    if (operation.op === "txn") return writesIn(operation);
    if (operation.op === "put") return [shown(operation.key)];
    return operation.op === "delete" ? [shownSpan(operation)] : [];
  });
