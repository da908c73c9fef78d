/** The parts of `balsa report` that need the node's code: its file formats and its statecharts. */
import { closeSync, constants, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { JOURNAL_SEGMENT_BYTES_MAX, readSegment, segmentNames } from "../../actors/observe/journal";
import { transitionJson } from "../../actors/observe/transitions";
import type { ChartAnswer, Transition } from "../../client/index";
import { charts } from "../../machines/chart/charts";
import { defineChart } from "../../machines/chart/definition";
import { backupFile } from "../../platform/files";
import { decodeIdentityFile, IDENTITY_FILE } from "../../store/directory/identity";
import type { DirectoryReading } from "../../ui/report/collect/collect";
import { renderDocument } from "../../ui/report/document";
import type { PageContent } from "../../ui/report/page-content";
import { layoutWorkerFile, reportFiles } from "./static-files";

const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

/** Reads no more than a segment can hold, and does not wait for the writer of a pipe. */
function readSmallFile(path: string): Uint8Array {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return backupFile(path, descriptor).read(0, JOURNAL_SEGMENT_BYTES_MAX);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Reads the journal in a data directory. It takes no lock and changes nothing, so the node may be
 * running. Throws only if the directory cannot be listed.
 */
export function readDirectory(path: string): DirectoryReading {
  const transitions: Transition[] = [];
  const problems: string[] = [];
  for (const name of segmentNames(readdirSync(path))) {
    const file = join(path, name);
    try {
      const bytes = readSmallFile(file);
      const segment = readSegment(bytes, file);
      const lastSeq = transitions.at(-1)?.seq ?? 0;
      // A segment that follows a damaged one may repeat transitions.
      const added = segment?.transitions.filter(({ seq }) => seq > lastSeq) ?? [];
      transitions.push(...added.map((one): Transition => JSON.parse(transitionJson(one))));
      if (segment === null) problems.push(`${file} is damaged or has a newer format`);
      else if (segment.end < bytes.length)
        problems.push(`${file} is damaged from byte ${segment.end} on, so records may be missing`);
    } catch (error) {
      problems.push(`${file} cannot be read: ${messageOf(error)}`);
    }
  }
  return { path, transitions, problems, ...readCluster(join(path, IDENTITY_FILE)) };
}

function readCluster(file: string): Pick<DirectoryReading, "clusterId" | "names"> {
  try {
    const { clusterId, founders } = decodeIdentityFile(readSmallFile(file), file);
    const named = founders.voters.flatMap(({ id, name }) => (name ? [[id, name] as const] : []));
    return { clusterId, names: new Map(named) };
  } catch {
    // The journal is useful without the identity, because each transition names its node.
    return { clusterId: null, names: new Map() };
  }
}

const defineCharts = (): readonly ChartAnswer[] =>
  Object.entries(charts).map(([chart, machine]) => {
    const definition = { chart, charts: [], mermaid: "", ...defineChart(machine) };
    return JSON.parse(JSON.stringify(definition));
  });

export async function renderPage(content: Omit<PageContent, "charts">): Promise<string> {
  const [files, layoutWorker] = await Promise.all([reportFiles(), layoutWorkerFile()]);
  const script = Buffer.from(files["report.js"]).toString();
  const style = Buffer.from(files["report.css"]).toString();
  return renderDocument({ ...content, charts: defineCharts() }, { script, style, layoutWorker });
}
