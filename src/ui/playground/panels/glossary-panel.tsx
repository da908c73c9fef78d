/** Defines the words that the lessons and the steps use. */
import { Fragment } from "preact";
import { Panel } from "../../dashboard/panels/panel";

const DEFINITIONS = {
  leader: "The node that accepts writes and decides their order.",
  follower: "A node that copies the leader's log.",
  candidate: "A node that requests votes. A pre-candidate only asks whether it could win.",
  learner: "A new node that copies the log but has no vote yet.",
  term: "A numbered round that starts with an election and has at most one leader.",
  majority: "More than half of all voting nodes, including those that are down.",
  entry: "One command in the log, with its position (the index) and the term it was written in.",
  committed: "Safe on a majority. Every later leader has the entry, so nodes can execute it.",
  heartbeat: "An empty message that shows that the leader is alive.",
  "no-op": "The empty entry with which a leader starts its term.",
  config: "An entry that lists the members of the cluster.",
  setup: "An entry for Balsa's own settings. It is not part of Raft.",
  lease: "A timer in the cluster. The entries grant, renew and revoke start, extend and end it.",
  "Raft §5.2":
    "A section of the Raft paper, “In Search of an Understandable Consensus Algorithm”. The " +
    "thesis is Diego Ongaro's longer version.",
};

export const GlossaryPanel = () => (
  <Panel id="glossary" title="Glossary">
    <dl class="glossary">
      {Object.entries(DEFINITIONS).map(([word, definition]) => (
        <Fragment key={word}>
          <dt>{word}</dt>
          <dd>{definition}</dd>
        </Fragment>
      ))}
    </dl>
  </Panel>
);
