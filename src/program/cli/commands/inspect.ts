/** The `inspect` command, which shows the state machine transitions or states of all nodes. */
import { type CommandUnknownOpts, InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { expandBarePortUrl } from "../../../base/bare-port";
import { escapeControls } from "../../../base/control-characters";
import {
  type Client,
  type Followed,
  type InspectAnswer,
  isClientError,
  type Transition,
} from "../../../client/index";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { EXIT, type ExitCode, UsageError } from "../exit-codes";
import { formatAge, hangingIndent } from "../format";
import { type Column, renderTable } from "../table";
import type { Paint } from "../terminal";
import { INSPECTOR_URL_DEFAULT, serveInspector } from "../xstate-bridge";

/** The default number of past transitions to print per node. */
const TAIL_DEFAULT = 10;
/** The maximum page size. */
const TAIL_MAX = 1_000;

/** How long to wait for a node's history before printing that of the others. */
const HISTORY_TIMEOUT_MS = 1_000;

export function addInspect(program: CommandUnknownOpts, run: Run): void {
  const inspect = program
    .command("inspect")
    .description("follow the state machine transitions of every node until Ctrl-C")
    .argument(
      "[machine]",
      "a machine (raft, replicator/2) or a kind of machine (replicator) (default: all)",
    )
    .option(
      "--tail <count>",
      `earlier transitions of each node, up to 1000 (default: ${TAIL_DEFAULT})`,
      readPositive,
    )
    .option("--once", "print past transitions and exit")
    .option("--states", "print the current state of every machine instead")
    .addOption(
      new Option("--xstate", "serve the transitions to XState's inspector").conflicts([
        "once",
        "states",
        "tail",
      ]),
    )
    .option(
      "--xstate-url <url>",
      `the inspector's page (default: ${INSPECTOR_URL_DEFAULT})`,
      readInspectorUrl,
    )
    .action((machine, { once, states, tail, xstate, xstateUrl }) =>
      run(async (context) => {
        const clients = context.client.endpoints.map((endpoint) =>
          context.createClientFor(endpoint),
        );
        if (xstateUrl && !xstate) throw new UsageError("--xstate-url needs --xstate");
        if (states === true) return printStates(context, clients);
        const filter = machine === undefined ? {} : { machine };
        const count = Math.min(tail ?? TAIL_DEFAULT, TAIL_MAX);
        const histories = await Promise.all(
          clients.map((client) => readHistory(client, { ...filter, count }, context)),
        );
        assertOneCluster(clients);
        const items = histories.flatMap((history) => history.items);
        const hasResponse = histories.some(({ nextFrom }) => nextFrom !== null);
        if (machine !== undefined && hasResponse && items.length === 0) {
          context.terminal.printError(
            `balsa: no transitions of ${machine}; --states lists the machines`,
          );
        }
        if (xstate === true) {
          const inspector = xstateUrl ?? new URL(INSPECTOR_URL_DEFAULT);
          return hasResponse
            ? serveInspector(context, clients, { inspector, machine })
            : EXIT.failed;
        }
        for (const item of items.toSorted((a, b) => a.wall_ms - b.wall_ms)) {
          await printTransition(context, item);
        }
        if (once === true) return hasResponse ? EXIT.ok : EXIT.failed;
        await Promise.all(histories.map((history) => followNode(context, history, filter)));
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

function readInspectorUrl(text: string): URL {
  const url = URL.parse(expandBarePortUrl(text));
  if (url !== null && /^https?:$/.test(url.protocol)) return url;
  throw new InvalidArgumentError("it is not an http or https URL");
}

/** Throws a `UsageError` if the nodes belong to different clusters. */
function assertOneCluster(clients: readonly Client[]): void {
  const [first, ...others] = clients.filter(({ clusterId }) => clusterId !== null);
  const mismatch = others.find(({ clusterId }) => clusterId !== first?.clusterId);
  if (first === undefined || mismatch === undefined) return;
  const [one, other] = [first, mismatch].map(
    ({ clusterId, endpoints }) => `${endpoints[0]} belongs to cluster ${clusterId}`,
  );
  throw new UsageError(`${one}, but ${other}: --endpoints must name nodes of one cluster`);
}

/** The past transitions of a node, and the position from which to follow it. */
interface NodeHistory {
  readonly client: Client;
  readonly items: readonly Transition[];
  /** Null if the node did not respond. It is then followed from `sinceMs`. */
  readonly nextFrom: number | null;
  readonly sinceMs: number;
}

async function readHistory(
  client: Client,
  { count, machine }: { readonly machine?: string; readonly count: number },
  { signal, terminal, wallMs }: Context,
): Promise<NodeHistory> {
  const options = {
    ...(machine !== undefined && { machine }),
    timeoutMs: HISTORY_TIMEOUT_MS,
    signal,
  };
  const sinceMs = wallMs();
  try {
    const { first_seq, last_seq } = await client.inspection.machines(options);
    // With a machine filter, matches can be anywhere in the retained transitions.
    let nextFrom = machine === undefined ? Math.max(first_seq, last_seq - count + 1) : first_seq;
    const items: Transition[] = [];
    do {
      const page = await client.inspection.transitions({
        ...options,
        from: nextFrom,
        limit: TAIL_MAX,
      });
      items.push(...page.items);
      nextFrom = page.next_from;
    } while (nextFrom <= last_seq);
    return { client, items: items.slice(-count), nextFrom, sinceMs };
  } catch (error) {
    if (!isClientError(error) || error.code === "invalid_request") throw error;
    terminal.printError(`balsa: ${escapeControls(error.message)}`);
    return { client, items: [], nextFrom: null, sinceMs };
  }
}

async function printTransition(context: Context, transition: Transition): Promise<void> {
  const { isJson, terminal } = context;
  const line = isJson ? `${JSON.stringify(transition)}\n` : transitionLine(transition, context);
  await terminal.write(line);
}

/** Follows one node, and reports each disconnection and reconnection once on standard error. */
async function followNode(
  context: Context,
  { client, nextFrom, sinceMs }: NodeHistory,
  filter: { readonly machine?: string },
): Promise<void> {
  const { paint, signal, terminal } = context;
  const [endpoint = ""] = client.endpoints;
  const note = (what: string) =>
    terminal.printError(paint("dim", `balsa: ${endpoint} ${escapeControls(what)}`));
  const options = { ...filter, ...(nextFrom !== null && { from: nextFrom }), signal };
  let isLost = nextFrom === null;
  for await (const followed of client.inspection.follow(options)) {
    switch (followed.kind) {
      case "transition": {
        const isNew = nextFrom !== null || followed.transition.wall_ms >= sinceMs;
        if (isNew) await printTransition(context, followed.transition);
        break;
      }
      case "gap":
        note(describeGap(followed));
        break;
      case "opened":
        if (isLost) note(`is connected (node ${followed.node})`);
        isLost = false;
        break;
      case "lost":
        if (!isLost) note(`is disconnected: ${followed.reason}`);
        isLost = true;
    }
  }
}

/** A sequence number beyond the node's own means that the node has restarted its numbering. */
const describeGap = ({ first_seq, from }: Extract<Followed, { kind: "gap" }>): string =>
  from < first_seq
    ? `no longer has transitions ${from} to ${first_seq - 1}`
    : `has restarted and no longer has transition ${from}`;

type MachineRow = InspectAnswer["machines"][number] & { readonly node: number };

const COLUMNS: readonly Column<MachineRow>[] = [
  { heading: "NODE", cell: ({ node }) => `${node}`, isNumber: true },
  { heading: "MACHINE", cell: ({ machine }) => machine },
  { heading: "STATE", cell: ({ state }) => state },
  { heading: "FOR", cell: ({ in_state_ms }) => formatAge(in_state_ms), isNumber: true },
  { heading: "KNOWS", cell: ({ context }) => formatContext(context) },
];

/** Formats a machine's context as `name=value` pairs, omitting empty values. */
const formatContext = (context: Readonly<Record<string, unknown>>): string =>
  Object.entries(context)
    .filter(([, value]) => value !== null && (!Array.isArray(value) || value.length > 0))
    .map(([name, value]) => `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`)
    .join(" ");

async function printStates(context: Context, clients: readonly Client[]): Promise<ExitCode> {
  const { signal, terminal } = context;
  const results = await Promise.allSettled(
    clients.map((client) => client.inspection.machines({ timeoutMs: HISTORY_TIMEOUT_MS, signal })),
  );
  assertOneCluster(clients);
  const responses: InspectAnswer[] = [];
  for (const result of results) {
    if (result.status === "fulfilled") responses.push(result.value);
    else if (isClientError(result.reason))
      terminal.printError(`balsa: ${escapeControls(result.reason.message)}`);
    else throw result.reason;
  }
  await printResult(context, { nodes: responses }, () => {
    const rows = responses.flatMap(({ machines, node }) =>
      machines.map((machine) => ({ ...machine, node })),
    );
    return renderTable(rows, COLUMNS, context);
  });
  return responses.length > 0 ? EXIT.ok : EXIT.failed;
}

/** The width of `acceptance/2`, the longest name in a cluster of nine nodes. */
const MACHINE_COLUMNS = 12;

/** Formats the time, node, machine, new state and reason of a transition. */
function transitionLine(
  { machine, node, reason, term, to, wall_ms }: Transition,
  { paint, terminal }: Pick<Context, "paint" | "terminal">,
): string {
  const head = [
    paint("dim", formatTimeOfDay(wall_ms)),
    paint(NODE_COLOURS[node % NODE_COLOURS.length] ?? "white", `${node}`),
    machine.padEnd(MACHINE_COLUMNS),
  ];
  const state = to === null ? paint("dim", "gone") : paintState(paint, machine, to);
  const inTerm = machine === "raft" ? ` in term ${term}` : "";
  return hangingIndent(
    `${head.join("  ")}  `,
    `${state}${inTerm}: ${escapeControls(reason)}`,
    terminal,
  );
}

/** Each node gets its own colour. */
const NODE_COLOURS = ["magenta", "cyan", "yellow", "blue", "green"] as const;

/** Highlights Raft roles and leaves other states plain. */
function paintState(paint: Paint, machine: string, state: string): string {
  if (machine !== "raft") return state;
  if (state.startsWith("leader")) return paint(["bold", "green"], state);
  return /candidate/i.test(state) ? paint(["bold", "yellow"], state) : paint("bold", state);
}

/** Formats the local time of day with milliseconds. */
export function formatTimeOfDay(wallMs: number): string {
  const at = new Date(wallMs);
  const digits = (value: number, count: number) => `${value}`.padStart(count, "0");
  const clock = [at.getHours(), at.getMinutes(), at.getSeconds()].map((part) => digits(part, 2));
  return `${clock.join(":")}.${digits(at.getMilliseconds(), 3)}`;
}
