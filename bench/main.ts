/**
 * `npm run bench` compares Balsa with etcd and Redis on this machine; see `README.md`. It exits
 * with 1 if a request failed or an unexpected election occurred, and with 2 if it cannot start.
 */

import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { exitOnHelp } from "../scripts/usage";
import { balsaAndEtcd, type Contender, commitsAgainst } from "./contenders";
import { REVISION_ROWS } from "./figures";
import { type BenchFlags, readFlags, USAGE } from "./flags";
import { Lab } from "./lab";
import { buildClientPrograms } from "./load/client-program";
import { findFileSystemType, findVersion, machineFacts } from "./machine-facts";
import { formatResults, publish, publishFeatures } from "./pages";
import { checkDisk, checkPrograms, type Program } from "./preflight";
import {
  FEATURE_SCENARIOS,
  findObstacle,
  type Results,
  type ScenarioName,
  serializeResults,
} from "./results";
import {
  buildNativeBinary,
  buildPackage,
  installPackages,
  projectRoot,
  withRevision,
} from "./revision";
import { measureCalls, measureCallsAgainst } from "./scenarios/calls";
import { measureCloud } from "./scenarios/cloud";
import { measureFailover } from "./scenarios/failover";
import { measureFleet } from "./scenarios/fleet";
import { measureDocuments, measureFullHistory } from "./scenarios/full-history";
import { measureKubernetes } from "./scenarios/kubernetes";
import { measureLargeReads } from "./scenarios/large-reads";
import { measureDistantLocks, measureLocks } from "./scenarios/locks";
import { measureMemory } from "./scenarios/memory";
import { measureMillionKeys } from "./scenarios/million-keys";
import { measureQueue } from "./scenarios/queue";
import { measureQuiet } from "./scenarios/quiet";
import { formatTable } from "./tables";

type Measure = (lab: Lab, contenders: readonly Contender[]) => Promise<void>;

interface Scenario {
  readonly measure: Measure;
  readonly needs: readonly Program[];
  /** Present if the scenario can compare commits of Balsa. */
  readonly against?: Measure;
}

const comparing = (measure: Measure, peer: Program = "etcd"): Scenario => ({
  measure,
  against: measure,
  needs: ["node", peer],
});

const SCENARIOS: Record<ScenarioName, Scenario> = {
  calls: {
    measure: measureCalls,
    against: measureCallsAgainst,
    needs: ["node", "etcd", "redis-server"],
  },
  kubernetes: { measure: measureKubernetes, needs: ["etcd", "kube-apiserver"] },
  memory: { measure: measureMemory, needs: ["node", "etcd", "redis-server"] },
  failover: { measure: measureFailover, needs: ["etcd"] },
  cloud: { measure: measureCloud, needs: ["etcd", "gcc"] },
  locks: comparing(measureLocks),
  "distant-locks": comparing(measureDistantLocks),
  queue: comparing(measureQueue, "redis-server"),
  "large-reads": comparing(measureLargeReads, "redis-server"),
  quiet: comparing(measureQuiet),
  million: comparing(measureMillionKeys),
  history: comparing(measureFullHistory),
  documents: comparing(measureDocuments),
  fleet: {
    measure: (lab, contenders) => measureFleet(lab, contenders, flags.instances),
    needs: ["etcd"],
  },
};

function exitWithError(reason: string): never {
  console.error(reason);
  process.exit(2);
}

function readFlagsOrExit(): BenchFlags {
  exitOnHelp(USAGE);
  try {
    return readFlags(process.argv.slice(2));
  } catch (error) {
    return exitWithError(`${error instanceof Error ? error.message : error}\n${USAGE}`);
  }
}

/** Each pass runs every scenario, so that the rounds of a figure are spread over the whole run. */
async function runPasses(
  { isQuick, jsonFile, passes, scenarios }: BenchFlags,
  measures: ReadonlyMap<string, Measure>,
  contenders: readonly Contender[],
): Promise<Results> {
  const facts = machineFacts();
  let results: Results = { facts, isQuick, passes: 0, scenarios, failures: [], samples: [] };
  const save = async (): Promise<void> => {
    if (jsonFile !== null) await Bun.write(jsonFile, serializeResults(results));
  };
  // An unwritable file is reported before the run, and an interrupted run keeps its passes.
  await save();
  for (let pass = 0; pass < passes; pass++) {
    for (const [name, measure] of measures) {
      console.error(
        `── ${name}, pass ${pass + 1} of ${passes}, at ${process.uptime().toFixed()} s`,
      );
      await using lab = new Lab(pass, isQuick, console.error);
      await measure(lab, contenders).catch((error) => lab.fail(`${name}: ${Bun.inspect(error)}`));
      const failures = [...results.failures, ...lab.failures];
      results = { ...results, failures, samples: [...results.samples, ...lab.samples] };
    }
    results = { ...results, passes: pass + 1 };
    await save();
  }
  console.error(`── finished after ${process.uptime().toFixed()} s`);
  return results;
}

async function compareWithPeers(flags: BenchFlags): Promise<Results> {
  const measures = new Map(flags.scenarios.map((name) => [name, SCENARIOS[name].measure]));
  const contenders = balsaAndEtcd(flags.hasNative ? buildNativeBinary() : null);
  const results = await runPasses(flags, measures, contenders);
  console.log(formatResults(results));
  const obstacle = flags.jsonFile === null ? findObstacle(results) : `it is in ${flags.jsonFile}`;
  if (obstacle === null) await publish(results);
  else if (flags.jsonFile === null && findObstacle(results, FEATURE_SCENARIOS) === null) {
    await publishFeatures(results);
    console.error(`Only the table of ${FEATURE_SCENARIOS.join(" and ")} was published.`);
  } else console.error(`The run was not published: ${obstacle}.`);
  return results;
}

function compareWithRevision(flags: BenchFlags, revision: string): Promise<Results> {
  const measures = flags.scenarios.map((name) => {
    const { against } = SCENARIOS[name];
    return [name, against ?? exitWithError(`${name} cannot run with --against`)] as const;
  });
  return withRevision(revision, async (root) => {
    installPackages(root);
    buildPackage(root);
    const results = await runPasses(flags, new Map(measures), commitsAgainst(root));
    console.log(`${formatTable(results.samples, REVISION_ROWS)}\n\nThe base is ${revision}.`);
    return results;
  });
}

const flags = readFlagsOrExit();
const { against, scenarios } = flags;
const needs: readonly Program[] =
  against === null ? scenarios.flatMap((name) => SCENARIOS[name].needs) : ["node"];
if (!existsSync(tmpdir())) exitWithError(`${tmpdir()} does not exist; set TMPDIR to a folder`);
const problem =
  checkPrograms(needs, findVersion) ?? checkDisk(tmpdir(), findFileSystemType(tmpdir()));
if (problem !== null) exitWithError(problem);
// Exit on signals, so that the exit handlers stop the servers and remove their data.
for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const) {
  process.on(signal, () => process.exit(130));
}

// Bun and `etcd3` would otherwise reach the local servers through the user's `http_proxy`.
const noProxy = `127.0.0.1,${process.env.no_proxy ?? process.env.NO_PROXY ?? ""}`;
Object.assign(process.env, { no_proxy: noProxy, NO_PROXY: noProxy });

if (needs.includes("node")) {
  buildPackage(projectRoot);
  await buildClientPrograms();
}
const { failures } = await (against === null
  ? compareWithPeers(flags)
  : compareWithRevision(flags, against));
for (const failure of failures) console.error(`ERROR: ${failure}`);
process.exitCode = failures.length === 0 ? 0 : 1;
