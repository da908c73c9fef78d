/** inspect: what the machines of all nodes do, as one story; or where they stand. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { escapeControls } from "../../base/control-characters";
import {
  type Client,
  type Followed,
  type InspectAnswer,
  isClientError,
  type Transition,
} from "../../client/index";
import { readPositive } from "../arguments";
import { type Context, type Run, say } from "../context";
import { withExamples } from "../examples";
import { EXIT, type ExitCode, UsageError } from "../exit-codes";
import { type Column, renderTable } from "../table";
import type { Paint } from "../terminal";
import { ago, hanging } from "../wording";

/** Transitions of each node's past that are told first, where nobody says how many. */
const TAIL_DEFAULT = 10;
/** The most on a page. */
const TAIL_MAX = 1_000;

/** How long a node is waited for before the others' story begins. Units: ms. */
const PAST_MS_MAX = 1_000;

/** Adds it to `program`. */
export function addInspect(program: CommandUnknownOpts, run: Run): void {
  const inspect = program
    .command("inspect")
    .description("follow the state machines of every node until Ctrl-C, with reasons")
    .argument(
      "[machine]",
      "such as raft, replicator/2, or replicator for all of a kind (default: all)",
    )
    .option(
      "--tail <count>",
      `earlier transitions of each node, up to 1000 (default: ${TAIL_DEFAULT})`,
      readPositive,
    )
    .option("--once", "print past transitions and exit")
    .option("--states", "print the present state of every machine instead")
    .action((machine, { once, states, tail }) =>
      run(async (context) => {
        const clients = context.client.endpoints.map((endpoint) => context.clientOf(endpoint));
        if (states === true) return tellStates(context, clients);
        const wanted = machine === undefined ? {} : { machine };
        const count = Math.min(tail ?? TAIL_DEFAULT, TAIL_MAX);
        const pasts = await Promise.all(
          clients.map((client) => pastOf(client, { ...wanted, count }, context)),
        );
        assertOneCluster(clients);
        const items = pasts.flatMap((past) => past.items);
        for (const item of items.toSorted((a, b) => a.wall_ms - b.wall_ms)) {
          await tell(context, item);
        }
        const hasAnswer = pasts.some(({ nextFrom }) => nextFrom !== null);
        if (machine !== undefined && hasAnswer && items.length === 0) {
          context.terminal.tell(`balsa: no transitions of ${machine}; --states lists the machines`);
        }
        if (once === true) return hasAnswer ? EXIT.ok : EXIT.failed;
        await Promise.all(pasts.map((past) => followOn(context, past, wanted)));
        return EXIT.ok;
      }),
    );
  withExamples(inspect, [
    "balsa inspect",
    "balsa inspect raft --tail 50 --once",
    "balsa inspect --states",
    "balsa inspect raft --json | jq .reason",
  ]);
}

/** Two clusters' stories in one would mislead. **Errors**: `UsageError`. */
function assertOneCluster(clients: readonly Client[]): void {
  const [first, ...others] = clients.filter(({ clusterId }) => clusterId !== null);
  const stranger = others.find(({ clusterId }) => clusterId !== first?.clusterId);
  if (first === undefined || stranger === undefined) return;
  const [one, other] = [first, stranger].map(
    ({ clusterId, endpoints }) => `${endpoints[0]} belongs to cluster ${clusterId}`,
  );
  throw new UsageError(`${one}, but ${other}: --endpoints takes the nodes of one`);
}

/** What a node has done, and where its story goes on. */
interface Past {
  readonly client: Client;
  readonly items: readonly Transition[];
  /** null for a node that did not answer: then what happens from `sinceMs` on. */
  readonly nextFrom: number | null;
  readonly sinceMs: number;
}

async function pastOf(
  client: Client,
  { count, machine }: { readonly machine?: string; readonly count: number },
  { signal, terminal, wallMs }: Context,
): Promise<Past> {
  const asked = { ...(machine !== undefined && { machine }), timeoutMs: PAST_MS_MAX, signal };
  const sinceMs = wallMs();
  try {
    const { first_seq, last_seq } = await client.inspection.machines(asked);
    // Those of one machine may lie anywhere among what is kept.
    let nextFrom = machine === undefined ? Math.max(first_seq, last_seq - count + 1) : first_seq;
    const items: Transition[] = [];
    do {
      const page = await client.inspection.transitions({
        ...asked,
        from: nextFrom,
        limit: TAIL_MAX,
      });
      items.push(...page.items);
      nextFrom = page.next_from;
    } while (nextFrom <= last_seq);
    return { client, items: items.slice(-count), nextFrom, sinceMs };
  } catch (error) {
    if (!isClientError(error) || error.code === "invalid_request") throw error;
    terminal.tell(`balsa: ${escapeControls(error.message)}`);
    return { client, items: [], nextFrom: null, sinceMs };
  }
}

async function tell(context: Context, transition: Transition): Promise<void> {
  const { isJson, terminal } = context;
  const line = isJson ? `${JSON.stringify(transition)}\n` : transitionLine(transition, context);
  await terminal.write(line);
}

/** One node's story from now on; what befalls the stream is said on the other stream, once. */
async function followOn(
  context: Context,
  { client, nextFrom, sinceMs }: Past,
  wanted: { readonly machine?: string },
): Promise<void> {
  const { paint, signal, terminal } = context;
  const [endpoint = ""] = client.endpoints;
  const note = (what: string) =>
    terminal.tell(paint("dim", `balsa: ${endpoint} ${escapeControls(what)}`));
  const options = { ...wanted, ...(nextFrom !== null && { from: nextFrom }), signal };
  let isLost = nextFrom === null;
  for await (const followed of client.inspection.follow(options)) {
    switch (followed.kind) {
      case "transition": {
        const isNews = nextFrom !== null || followed.transition.wall_ms >= sinceMs;
        if (isNews) await tell(context, followed.transition);
        break;
      }
      case "gap":
        note(whatIsMissing(followed));
        break;
      case "opened":
        if (isLost) note(`answers: node ${followed.node}`);
        isLost = false;
        break;
      case "lost":
        if (!isLost) note(`is lost: ${followed.reason}`);
        isLost = true;
    }
  }
}

/** Numbers that were never given out are those of a life that the node has forgotten. */
const whatIsMissing = ({ first_seq, from }: Extract<Followed, { kind: "gap" }>): string =>
  from < first_seq
    ? `keeps nothing from ${from} to ${first_seq - 1} any more`
    : `has begun anew: it knows nothing of ${from} any more`;

type Standing = InspectAnswer["machines"][number] & { readonly node: number };

const COLUMNS: readonly Column<Standing>[] = [
  { heading: "NODE", cell: ({ node }) => `${node}`, isNumber: true },
  { heading: "MACHINE", cell: ({ machine }) => machine },
  { heading: "STATE", cell: ({ state }) => state },
  { heading: "FOR", cell: ({ in_state_ms }) => ago(in_state_ms), isNumber: true },
  { heading: "KNOWS", cell: ({ context }) => knowledge(context) },
];

/** What is small, in the order it is told. */
const knowledge = (context: Readonly<Record<string, unknown>>): string =>
  Object.entries(context)
    .filter(([, value]) => value !== null && (!Array.isArray(value) || value.length > 0))
    .map(([name, value]) => `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`)
    .join(" ");

async function tellStates(context: Context, clients: readonly Client[]): Promise<ExitCode> {
  const { signal, terminal } = context;
  const looks = await Promise.allSettled(
    clients.map((client) => client.inspection.machines({ timeoutMs: PAST_MS_MAX, signal })),
  );
  assertOneCluster(clients);
  const answers: InspectAnswer[] = [];
  for (const look of looks) {
    if (look.status === "fulfilled") answers.push(look.value);
    else if (isClientError(look.reason))
      terminal.tell(`balsa: ${escapeControls(look.reason.message)}`);
    else throw look.reason;
  }
  await say(context, { nodes: answers }, () => {
    const rows = answers.flatMap(({ machines, node }) =>
      machines.map((machine) => ({ ...machine, node })),
    );
    return renderTable(rows, COLUMNS, context);
  });
  return answers.length > 0 ? EXIT.ok : EXIT.failed;
}

/** `acceptance/2`, the longest in a cluster of nine. */
const MACHINE_COLUMNS = 12;

/** When, where, what, and why. */
function transitionLine(
  { machine, node, reason, term, to, wall_ms }: Transition,
  { paint, terminal }: Pick<Context, "paint" | "terminal">,
): string {
  const head = [
    paint("dim", timeOf(wall_ms)),
    paint(NODE_COLOURS[node % NODE_COLOURS.length] ?? "white", `${node}`),
    machine.padEnd(MACHINE_COLUMNS),
  ];
  const state = to === null ? paint("dim", "gone") : paintState(paint, machine, to);
  const inTerm = machine === "raft" ? ` in term ${term}` : "";
  return hanging(`${head.join("  ")}  `, `${state}${inTerm}: ${escapeControls(reason)}`, terminal);
}

/** Nodes are told apart at a glance. */
const NODE_COLOURS = ["magenta", "cyan", "yellow", "blue", "green"] as const;

/** The protocol's roles stand out; the rest is told plainly. */
function paintState(paint: Paint, machine: string, state: string): string {
  if (machine !== "raft") return state;
  if (state.startsWith("leader")) return paint(["bold", "green"], state);
  return /candidate/i.test(state) ? paint(["bold", "yellow"], state) : paint("bold", state);
}

/** The reader's own time of day, to the millisecond. */
export function timeOf(wallMs: number): string {
  const at = new Date(wallMs);
  const digits = (value: number, count: number) => `${value}`.padStart(count, "0");
  const clock = [at.getHours(), at.getMinutes(), at.getSeconds()].map((part) => digits(part, 2));
  return `${clock.join(":")}.${digits(at.getMilliseconds(), 3)}`;
}
