/** The findings of a node's diagnosis, for the dashboard and the incident report. */
import type { WhyAnswer } from "../../../client/index";
import { sentence } from "../view/sentences";

export const Findings = ({ why }: { why: WhyAnswer }) => (
  <ul class="facts">
    {why.facts.map(({ about, ok, says }) => (
      <li key={about} data-ok={String(ok)}>
        <span class="fact-about">{about.replace("/", " ")}</span>
        <span>{sentence(says, why.name ?? why.node)}</span>
      </li>
    ))}
    {why.last_election !== null && (
      <li data-ok="true">
        <span class="fact-about">last election</span>
        <span>{sentence(why.last_election.says, why.name ?? why.node)}</span>
      </li>
    )}
  </ul>
);
