/**
 * The registry of known bugs. Each is a mutant or has a reason for not being one. The tests and
 * `npm run simulate` take their mutants from here only.
 */

import { accountMutants } from "./accounts";
import { alarmMutants } from "./alarms";
import { backupMutants } from "./backups";
import { firstCallerKeepsBudget } from "./budgets";
import { statesNeverCompared } from "./c1-states-never-compared";
import { memoryNeverRead } from "./c2-memory-never-read";
import { callOrderMutants } from "./call-order";
import { clientMutants } from "./clients";
import { discardedDataMutants } from "./discarded-data";
import { electionMutants } from "./elections";
import { oversizedEntryAppended } from "./entry-size";
import { freedTwice } from "./h1-freed-twice";
import { freedAsSnapshotsAllow } from "./h2-freed-as-snapshots-allow";
import { releasedUnderAPin } from "./h3-released-under-a-pin";
import { jobEditMutants } from "./job-edits";
import { entriesByWallClock } from "./l1-entries-by-wall-clock";
import { leaseMutants } from "./leases";
import { voteBeforeFsync } from "./m01-vote-before-fsync";
import { voteForgotten } from "./m02-vote-forgotten";
import { grantsByMessage } from "./m04-grants-by-message";
import { indexBeforeTerm } from "./m05-index-before-term";
import { stalePreVotesIgnored } from "./m06-stale-pre-votes-ignored";
import { termKeptToItself } from "./m07-higher-term-not-reported";
import { leaderNeverForgotten } from "./m08-leader-never-forgotten";
import { removedHeard } from "./m10-removed-node-accepted";
import { noLease } from "./m11-no-lease";
import { noPreVote } from "./m12-no-pre-vote";
import { equalTimeouts } from "./m13-equal-timeouts";
import { oldTermCommitted } from "./m14-old-term-committed";
import { unverifiedCommit } from "./m15-unverified-commit";
import { matchingRewritten } from "./m18-matching-rewritten";
import { compactedInConflict } from "./m19-compacted-in-conflict";
import { tailKept } from "./m20-tail-kept";
import { staleReplies } from "./m22-stale-replies";
import { chunksCounted } from "./m22s-chunks-counted";
import { idUsedAgain } from "./m23-id-used-again";
import { replyToEarlierProcess } from "./m23r-reply-to-old-incarnation";
import { quorumOfEvenSizes } from "./m24-quorum-of-even-sizes";
import { learnersCounted } from "./m24l-learners-counted";
import { ownEntriesBeforeFsync } from "./m25-own-entries-before-fsync";
import { indexReused } from "./m26-index-reused";
import { writtenInAnotherTerm } from "./m27-written-in-another-term";
import { lateCompletion } from "./m29-late-completion";
import { forgottenStillVotes } from "./m32-votes-after-data-loss";
import { changeBeforeCommit } from "./m33-change-before-commit";
import { changeInNewTerm } from "./m33m-change-in-new-term";
import { configurationLeftOut } from "./m35-configuration-left-out";
import { configurationKept } from "./m36-configuration-kept";
import { uncommittedSnapshotted } from "./m36s-uncommitted-snapshotted";
import { configurationCached } from "./m37-configuration-cached";
import { timeKept } from "./m37t-time-kept";
import { transferToLaggard } from "./m38-transfer-to-laggard";
import { transferInDoubt } from "./m38d-transfer-in-doubt";
import { transferToLearner } from "./m38l-transfer-to-learner";
import { wipedDisk } from "./m39-wiped-disk";
import { blankCandidate } from "./m39b-blank-candidate";
import { foreignCluster } from "./m40-foreign-cluster";
import { suffixKept } from "./m41-suffix-kept";
import { publishedUnsynced } from "./m43-published-unsynced";
import { cutToTheNewest } from "./m43o-truncated-to-newest-snapshot";
import { appliedTwice } from "./m44-applied-twice";
import { installLostInCampaign } from "./m45-install-lost-in-campaign";
import { snapshotNeverSent } from "./m46-snapshot-never-sent";
import { readBeforeCommit } from "./m47-read-before-commit";
import { verifiedBeforeRead } from "./m48-verified-before-read";
import { oldRoundsConfirm } from "./m49-old-rounds-confirm";
import { overlappingRoundConfirmed } from "./m49o-overlapping-round-confirmed";
import { declinedYetAppended } from "./m51-declined-yet-appended";
import { callersWait } from "./m51w-callers-wait";
import { ackBeforeFsync } from "./m54-ack-before-fsync";
import { acknowledgedByHeartbeat } from "./m54w-acknowledged-by-heartbeat";
import { syncRetried } from "./m55-sync-retried";
import { damageTrimmed } from "./m56-damage-trimmed";
import { tailNotTrimmed } from "./m57-tail-not-trimmed";
import { partialAppendKept } from "./m58-partial-append-kept";
import { hungDiskLeads } from "./m59-hung-disk-leads";
import { fullDiskLeads } from "./m59f-full-disk-leads";
import { damagedLeads } from "./m60-damaged-leads";
import { learnerCampaigns } from "./m61-learner-campaigns";
import { unawareOfPromotion } from "./m61u-unaware-of-promotion";
import { transferAfterGivingUp } from "./m62-transfer-after-giving-up";
import { moveMutants } from "./moves";
import type { Mutant } from "./mutant";
import { nameMutants } from "./names";
import { omitted } from "./omissions";
import { ownerMutants } from "./owners";
import { queueMutants } from "./queues";
import { quotaMutants } from "./quota";
import { rateLimitMutants } from "./rate-limits";
import { recoveryMutants } from "./recovery";
import { sessionMutants } from "./sessions";
import { stallMutants } from "./stalls";
import { readsBeforeTheTransaction } from "./t1-reads-before-the-transaction";
import { revisionWithoutAChange } from "./t2-revision-without-a-change";
import { refusedAfterAWrite } from "./t3-refused-after-a-write";
import { replayReadsThePresent } from "./t4-replay-reads-the-present";
import { transactMutants } from "./transact-function";
import { ttlMutants } from "./ttls";
import { raisedAboveLevel5, raisedTooEarly } from "./u1-raised-too-early";
import { manualUpgradeIgnored } from "./u2-manual-upgrade-ignored";
import { unfinishedEntryMutants } from "./unfinished-entries";
import { watchMutants } from "./watches";

export const mutants: readonly Mutant[] = [
  voteBeforeFsync,
  voteForgotten,
  grantsByMessage,
  indexBeforeTerm,
  stalePreVotesIgnored,
  termKeptToItself,
  leaderNeverForgotten,
  removedHeard,
  noLease,
  noPreVote,
  equalTimeouts,
  oldTermCommitted,
  unverifiedCommit,
  matchingRewritten,
  compactedInConflict,
  tailKept,
  staleReplies,
  chunksCounted,
  idUsedAgain,
  replyToEarlierProcess,
  quorumOfEvenSizes,
  learnersCounted,
  ownEntriesBeforeFsync,
  indexReused,
  writtenInAnotherTerm,
  lateCompletion,
  forgottenStillVotes,
  changeBeforeCommit,
  changeInNewTerm,
  configurationLeftOut,
  configurationKept,
  uncommittedSnapshotted,
  configurationCached,
  timeKept,
  transferToLaggard,
  transferInDoubt,
  transferToLearner,
  wipedDisk,
  blankCandidate,
  foreignCluster,
  suffixKept,
  publishedUnsynced,
  cutToTheNewest,
  appliedTwice,
  installLostInCampaign,
  snapshotNeverSent,
  readBeforeCommit,
  verifiedBeforeRead,
  oldRoundsConfirm,
  overlappingRoundConfirmed,
  declinedYetAppended,
  callersWait,
  ackBeforeFsync,
  acknowledgedByHeartbeat,
  syncRetried,
  damageTrimmed,
  tailNotTrimmed,
  partialAppendKept,
  hungDiskLeads,
  fullDiskLeads,
  damagedLeads,
  learnerCampaigns,
  unawareOfPromotion,
  transferAfterGivingUp,
  entriesByWallClock,
  ...leaseMutants,
  ...stallMutants,
  ...nameMutants,
  ...recoveryMutants,
  ...watchMutants,
  ...unfinishedEntryMutants,
  ...discardedDataMutants,
  ...accountMutants,
  ...backupMutants,
  ...ownerMutants,
  ...electionMutants,
  ...clientMutants,
  ...queueMutants,
  ...sessionMutants,
  ...callOrderMutants,
  ...transactMutants,
  ...ttlMutants,
  ...rateLimitMutants,
  ...moveMutants,
  ...jobEditMutants,
  ...alarmMutants,
  readsBeforeTheTransaction,
  revisionWithoutAChange,
  refusedAfterAWrite,
  replayReadsThePresent,
  freedTwice,
  freedAsSnapshotsAllow,
  releasedUnderAPin,
  raisedTooEarly,
  raisedAboveLevel5,
  manualUpgradeIgnored,
  statesNeverCompared,
  memoryNeverRead,
  ...quotaMutants,
  firstCallerKeepsBudget,
  oversizedEntryAppended,
  ...omitted,
];

/** Bugs of features that are not built yet. */
export const waiting: Readonly<Record<string, string>> = {
  M53: "expiry: nothing that `apply` decides hangs on a time yet that a run would live to see",
};

/** Bugs that have no place in this design. */
export const inapplicableMutants: Readonly<Record<string, string>> = {
  M09: "the chart itself ignores pre-votes in these roles, so there is no rule to override",
  M28: "a leader's entry actions run in the step that elects it, so no event can intervene",
  M34: "it needs joint consensus, but Balsa changes one member at a time",
  M50: "leases: no read is answered by one, every read waits for its own round",
};
