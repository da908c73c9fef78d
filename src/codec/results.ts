/** Encoding of a command's result in a peer message. */

import type { CommandResult } from "../model/command";
import { TXN_REFUSALS } from "../model/txn";
import type { LogIndex, Revision, Term } from "../model/types";
import {
  appended,
  boolean,
  integer,
  lease,
  list,
  oneOf,
  signedInteger,
  stringEnum,
  text,
} from "./field-types";

/** Maximum number of transactions in one command, including nested ones. */
const PATH_MAX = 65_536;

const revision = integer<Revision>();
const decision = { revision, term: integer<Term>(), index: integer<LogIndex>() };
export const commandResult = oneOf<CommandResult>({
  set: decision,
  deleted: { ...decision, deleted: boolean },
  preconditionFailed: { ...decision, modRevision: revision },
  idempotencyMismatch: decision,
  txn: {
    ...decision,
    path: text(PATH_MAX),
    changes: integer(),
    returned: appended(list(signedInteger), undefined),
  },
  refused: { ...decision, reason: stringEnum(TXN_REFUSALS) },
  compacted: { ...decision, compactedRevision: revision },
  levelRaised: { ...decision, level: integer() },
  granted: { ...decision, lease },
  renewed: { ...decision, ttlsMs: list(integer()) },
  revoked: { ...decision, changes: integer() },
  accessChanged: decision,
  sessionOpened: decision,
  alarmSet: decision,
});
