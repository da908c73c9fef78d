/** The parts of `balsa report` that need the node's code: its file formats and its statecharts. */
import { closeSync, constants, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../base/thrown";
import type { ChartAnswer, Transition } from "../../client/index";
import { charts } from "../../machines/chart/charts";
import { defineChart } from "../../machines/chart/definition";
import {
  JOURNAL_SEGMENT_BYTES_MAX,
  joinSegments,
  LATEST_FILE,
  readSegment,
  type Segment,
  segmentNames,
} from "../../observe/journal-files";
import { transitionJson } from "../../observe/transitions";
import { backupFile } from "../../platform/files";
import { decodeIdentityFile, IDENTITY_FILE } from "../../store/directory/identity";
import type { DirectoryReading } from "../../ui/report/collect/collect";
import { renderDocument } from "../../ui/report/document";
import type { PageContent } from "../../ui/report/page-content";
import { layoutWorkerFile, reportFiles } from "./static-files";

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
  const problems: string[] = [];
  const read = (name: string): Segment | null => {
    const file = join(path, name);
    try {
      const bytes = readSmallFile(file);
      const segment = readSegment(bytes, file);
      // It is overwritten in place, so the rest of a longer record can follow.
      if (name === LATEST_FILE) return segment;
      if (segment === null) problems.push(`${file} is damaged or has a newer format`);
      else if (segment.end < bytes.length)
        problems.push(`${file} is damaged from byte ${segment.end} on, so records may be missing`);
      return segment;
    } catch (error) {
      problems.push(`${file} cannot be read: ${messageOf(error)}`);
      return null;
    }
  };
  const names = readdirSync(path);
  // A running node writes it after the records that precede it, so it is read first.
  const latest = names.includes(LATEST_FILE) ? read(LATEST_FILE) : null;
  const { last, recorded } = joinSegments(segmentNames(names).map(read), latest);
  const transitions = [...recorded, ...(last ? [last] : [])].map(
    (one): Transition => JSON.parse(transitionJson(one)),
  );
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
  const notices = Buffer.from(files["report-notices.txt"]).toString();
  return renderDocument(
    { ...content, charts: defineCharts() },
    { script, style, layoutWorker, notices },
  );
}
