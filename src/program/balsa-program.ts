/** The command line program with what it has of this process. */

import { connect } from "node:net";
import { setTimeout } from "node:timers/promises";
import { connect as connectSecurely } from "node:tls";
import packageJson from "../../package.json";
import { readCommandLine } from "../cli/arguments";
import { runChild, stopSignals } from "../cli/child";
import { ENDPOINTS_DEFAULT, runCommandLine } from "../cli/program";
import type { Inheritance } from "../cli/spawn";
import { processTerminal } from "../cli/terminal";
import { disableDnsCache } from "../net/dns";
import { API_DEFAULT, FLAGS, VARIABLES, withSingleNode } from "./config";
import { describeIgnoredSettings, loadEnvFiles } from "./env-files";
import { RECOVER_FLAGS } from "./flags";
import { listenForStop } from "./stop-signals";

/** What a shell makes of a program that SIGINT has ended. */
const EXIT_INTERRUPTED = 130;
/** How long an endpoint may take to show a certificate. **Units**: ms. */
const PROBE_MS = 1_000;
/** A timer with a longer delay fires at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Does what `args`, without the program's name, ask for; answers the exit code. */
export function runBalsa(args: readonly string[], inheritance: Inheritance): Promise<number> {
  loadEnvFiles();
  disableDnsCache();
  // Ctrl-C ends what is under way, which then says what came of it; a second one does not wait.
  const interrupted = new AbortController();
  const interrupt = (name: NodeJS.Signals) => {
    if (name === "SIGINT" && interrupted.signal.aborted) process.exit(EXIT_INTERRUPTED);
    interrupted.abort();
  };
  process.on("SIGINT", interrupt);
  /** Nodes have an end of their own; a signal that came before is not lost. */
  const handOver = () => {
    process.off("SIGINT", interrupt);
    if (interrupted.signal.aborted) process.exit(EXIT_INTERRUPTED);
  };
  return runCommandLine(args, {
    terminal: processTerminal(process.env, interrupted.signal),
    environment: process.env,
    version: packageJson.version,
    node: {
      serveFlags: FLAGS,
      recoverFlags: RECOVER_FLAGS,
      runDev: async (place) => {
        listenForStop();
        handOver();
        return (await import("./dev-cluster")).runDev(place);
      },
      askDev: async (...order) => (await import("./dev")).askDev(...order),
      run: async (args) => {
        handOver();
        // It is much code, which nobody who asks for a key should wait for.
        const { main } = await import("../main");
        // Settings that have no effect may have named the cluster of this node.
        const isAsMeant = args[0] !== "recover" && ignoredSettings().length === 0;
        return main(isAsMeant ? withSingleNode(args, process.env) : args);
      },
    },
    signal: interrupted.signal,
    commandLine: readCommandLine,
    ignoredSettings,
    findNodes: findSingleNode,
    speaksTls,
    holdUntilStopped: () => {
      process.off("SIGINT", interrupt);
      for (const name of stopSignals()) process.on(name, interrupt);
    },
    runCommand: (...given) => {
      for (const name of stopSignals()) process.off(name, interrupt);
      return runChild(...given, inheritance).finally(() => {
        for (const name of stopSignals()) process.on(name, interrupt);
      });
    },
    wallMs: () => Date.now(),
    pause: (delayMs) =>
      setTimeout(Math.min(delayMs, TIMER_MS_MAX), undefined, { signal: interrupted.signal }).catch(
        () => {},
      ),
  });
}

const ignoredSettings = () =>
  describeIgnoredSettings({ folder: process.cwd(), environment: process.env, known: VARIABLES });

/** Whether the endpoint completes a TLS handshake; its certificate is not checked. */
function speaksTls(endpoint: string): Promise<boolean> {
  const { hostname, port } = new URL(endpoint);
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const host = hostname.replace(/^\[|\]$/g, "");
  const socket = connectSecurely({ host, port: Number(port || 80), rejectUnauthorized: false });
  socket.on("secureConnect", () => resolve(true));
  socket.on("error", () => resolve(false));
  socket.setTimeout(PROBE_MS, () => resolve(false));
  return promise.finally(() => socket.destroy());
}

/** The node of `balsa serve` without flags, if it runs here and no node of `balsa dev` does. */
async function findSingleNode(): Promise<string | undefined> {
  const isOpen = (address: string) => {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const [host = "", port] = address.split(":");
    const socket = connect(Number(port), host, () => resolve(true));
    socket.on("error", () => resolve(false));
    return promise.finally(() => socket.destroy());
  };
  const [single, ...cluster] = [API_DEFAULT, ...ENDPOINTS_DEFAULT.split(",")];
  const [hasSingle, ...others] = await Promise.all([single, ...cluster].map(isOpen));
  return hasSingle && !others.some(Boolean) ? single : undefined;
}
