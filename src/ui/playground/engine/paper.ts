/** The rules that decide a step, in our words, and where the Raft paper or the thesis has them. */

export interface PaperRule {
  readonly source: string;
  readonly text: string;
}

const raft = (section: string, text: string) => ({ source: `Raft §${section}`, text });
const thesis = (section: string, text: string) => ({ source: `Raft thesis §${section}`, text });

export const RULES = {
  timeout: raft("5.2", "A node that hears from no leader for a random time tries to become one."),
  preVote: thesis("9.6", "A node starts an election only if a majority would vote for it."),
  lease: thesis("4.2.3", "A node that has just heard from a leader ignores candidates."),
  voteOnce: raft("5.2", "A node has one vote per term, for the first candidate that qualifies."),
  upToDate: raft("5.4.1", "A node votes only for a log that is at least as up to date as its own."),
  majority: raft("5.2", "The votes of a majority of all voters, running or not, make a leader."),
  heartbeat: raft("5.2", "The leader's heartbeats restart the election timers of its followers."),
  higherTerm: raft("5.1", "A node that sees a higher term adopts it and becomes a follower."),
  staleTerm: raft("5.1", "A request from an earlier term is rejected."),
  checkQuorum: thesis("6.2", "A leader that cannot reach a majority steps down."),
  append: raft("5.3", "The leader appends each command to its log and sends it to the followers."),
  consistency: raft("5.3", "A follower accepts entries only if it has the entry before them."),
  overwrite: raft("5.3", "The leader's log replaces conflicting entries of a follower."),
  sync: raft("5, figure 2", "A node writes to stable storage before it responds."),
  commit: raft("5.3", "An entry of the leader's term is committed once a majority has stored it."),
  ownTerm: raft("5.4.2", "Counting copies commits only entries of the leader's own term."),
  apply: raft("5.3", "A follower executes a command once it knows that it is committed."),
  forward: raft("8", "Only the leader handles the requests of clients."),
  read: raft("8", "Before it serves a read, a leader checks with a majority that it still leads."),
  snapshot: raft("7", "Each node replaces old committed entries with a snapshot of its state."),
  install: raft("7", "A follower that needs deleted entries gets the leader's snapshot."),
  members: thesis("4.2.1", "A new node catches up as a learner before it gets a vote."),
  transfer: thesis("3.10", "A leader can hand over by telling a follower to campaign at once."),
  restart: raft("5, figure 2", "The term, the vote and the log survive a restart."),
  electionSafety: raft("5.2, Election Safety", "A term never has two leaders."),
  logMatching: raft("5.3, Log Matching", "Logs that share an entry share all earlier entries."),
  completeness: raft("5.4, Leader Completeness", "Every later leader has every committed entry."),
} as const satisfies Record<string, PaperRule>;
