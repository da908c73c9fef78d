/** A readable trace of a run, in Raft's terms. */
import type { LogFacts } from "../../src/actors/runtime/logger";
import type { NodeRecipe, SimulatedNode } from "../../src/simulation/node/node";
import type { SentMessage } from "../../src/simulation/node/observer";
import { inspect } from "../support/inspect";
import type { Run } from "./run";

/** Column widths. Units: characters. */
const TIME_WIDTH = 12;
const WHO_WIDTH = 26;

const stateOf = ({ isUp, running }: SimulatedNode): string => {
  if (!running) return isUp ? "applicant" : "down";
  const { state, term } = inspect(running).raft.roleStatus;
  return `${state} of term ${term}`;
};

const formatFields = (fields: object): string =>
  Object.entries(fields)
    .map(([name, fact]) => `${name} ${typeof fact === "object" ? JSON.stringify(fact) : fact}`)
    .join(", ");

/** Writes lines as things happen. */
export class Trace {
  #run: Run | null = null;
  readonly #write: (line: string) => void;

  constructor(write: (line: string) => void) {
    this.#write = write;
  }

  /** Includes the nodes' log lines in the trace. */
  readonly recipe: Partial<NodeRecipe> = {
    onLogLine: (node, level, message, fields: LogFacts) =>
      this.#nodeLine(
        node,
        `${level === "info" ? "" : `${level}: `}${message} (${formatFields(fields)})`,
      ),
  };

  readonly watch = (run: Run): void => {
    this.#run = run;
    run.onAction = ({ id, kind, params }) =>
      this.#line("action", `${kind} #${id}: ${formatFields(params)}`);
    run.cluster.observe({
      onBooted: (node) => this.#nodeLine(node, `starts with ${node.witness.lastIndex} entries`),
      onEnded: (node, end) =>
        this.#nodeLine(node, end.kind === "stopped" ? `stops: ${end.reason}` : `ends: ${end.kind}`),
      onAppended: (node, entries, replaced) =>
        this.#nodeLine(
          node,
          `appends ${entries[0]?.index}…${entries.at(-1)?.index} of term ${entries.at(-1)?.term}` +
            (replaced > 0 ? `, in place of ${replaced}` : ""),
        ),
      onSent: (sender, sent) => this.#onSent(sender, sent),
      onChanged: (node, after, before) => {
        if (before === null || after.commitIndex === before.commitIndex) return;
        this.#nodeLine(node, `commits up to ${after.commitIndex}`);
      },
    });
  };

  /** Heartbeats and their responses are omitted. */
  #onSent(sender: SimulatedNode, { decoded, to }: SentMessage): void {
    if (decoded.kind !== "raft") {
      const what = decoded.kind === "request" ? decoded.request.type : decoded.response.type;
      this.#nodeLine(sender, `→ ${to} ${decoded.kind} ${decoded.id}: ${what}`);
      return;
    }
    const { type, ...message } = decoded.message;
    if (type === "AppendEntries" && "entries" in message) {
      const { entries, confirmedAgeMs, ...header } = message;
      const [first] = entries;
      if (first === undefined) return;
      this.#nodeLine(
        sender,
        `→ ${to} ${type} ${first.index}…${entries.at(-1)?.index}, ${formatFields(header)}`,
      );
    } else if (!("accepted" in message && message.accepted)) {
      this.#nodeLine(sender, `→ ${to} ${type} ${formatFields(message)}`);
    }
  }

  #nodeLine(node: SimulatedNode, what: string): void {
    this.#line(`${node.naming ? `${node.name} as ` : ""}${node.id} ${stateOf(node)}`, what);
  }

  #line(who: string, what: string): void {
    const time = (this.#run?.cluster.clock.nowMs ?? 0).toFixed(3).padStart(TIME_WIDTH);
    this.#write(`${time}  ${who.padEnd(WHO_WIDTH)}  ${what}`);
  }
}
