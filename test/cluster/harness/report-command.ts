/** Checks that an installed `balsa` has the files of the report's page. */
import { expect } from "bun:test";
import { noticedNames } from "../../support/notices";
import { parseReport } from "../../ui/report/report-file";
import { cleanEnvironment } from "./node-process";

export async function expectReport(program: string, cwd: string, endpoints: string): Promise<void> {
  const command = [program, "report", "-", "--endpoints", endpoints];
  const child = Bun.spawn(command, { cwd, env: cleanEnvironment(), stderr: "inherit" });
  const html = await new Response(child.stdout).text();
  expect(await child.exited).toBe(0);
  const { charts, data } = parseReport(html);
  expect(data.nodes.some(({ responded }) => responded)).toBe(true);
  expect(charts.map(({ chart }) => chart)).toContain("raft");
  expect(noticedNames(html)).toEqual(expect.arrayContaining(["elkjs", "preact"]));
  for (const text of ["What happened", ".time-control{"]) expect(html).toContain(text);
}
