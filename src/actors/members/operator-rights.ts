/**
 * The leader's check of changes of members and leader. They are no commands, so the log cannot
 * judge them where they are applied: a configuration counts as soon as it is appended (Thesis
 * §4.1). The leader judges them before, by the accounts as they are at the end of its log.
 */

import { termAt } from "../../machines/raft/log-shape";
import { hasClusterRight } from "../../model/access";
import { forbidden, type RequestError } from "../../model/errors";
import type { AccountId, NodeId } from "../../model/types";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { RaftHost } from "../raft-host";
import type { Proposals } from "../requests/proposals";
import type { ClusterView } from "./cluster-view";

/** "not yet": the log may hold accounts that this node has not applied. */
export type Verdict = "allowed" | "not yet" | RequestError;

interface Parts {
  readonly host: Pick<RaftHost, "context">;
  readonly proposals: Pick<Proposals, "isChangingAccess">;
  readonly view: Pick<ClusterView, "judgesOperators">;
}

export class OperatorRights {
  constructor(
    private readonly projection: Pick<KvProjection, "access" | "appliedIndex">,
    private readonly parts: Parts,
  ) {}

  /** Called on the leader, in the turn in which it acts. A node's own request has no `account`. */
  judge(account: AccountId | undefined): Verdict {
    if (account === undefined) return "allowed";
    const { access, appliedIndex } = this.projection;
    const { currentTerm, log } = this.parts.host.context;
    // Once an entry of this term is applied, all unapplied commands came through `proposals`.
    const knowsItsLog = termAt(log, appliedIndex) === currentTerm;
    if (!knowsItsLog || this.parts.proposals.isChangingAccess) return "not yet";
    if (!access.isEnabled) return "allowed";
    const rights = access.get(account);
    return rights && hasClusterRight(rights, "operate") ? "allowed" : forbidden();
  }

  /** The account to name to `leader`: none to an earlier version, which could not read it. */
  accountFor(leader: NodeId, account: AccountId | undefined): AccountId | undefined {
    return this.parts.view.judgesOperators(leader) ? account : undefined;
  }
}
