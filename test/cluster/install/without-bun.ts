/** Runs programs as a user who has Node but no Bun, and packs the package for them. */
import { dirname, join } from "node:path";
import { projectRoot } from "../../architecture/source";

/** Contains only Node and the system's programs, because the developer's PATH usually has Bun. */
const PATH = `${dirname(Bun.which("node") ?? "")}:/usr/bin:/bin`;
export const environment = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(BALSA|npm)_/i.test(name)),
  ),
  PATH,
};

/** Runs a program to completion. Throws if it exits with a nonzero code. */
export async function run(cwd: string, ...command: readonly string[]): Promise<string> {
  const child = Bun.spawn([...command], { cwd, env: environment, stdout: "pipe", stderr: "pipe" });
  const [out, err] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
  ]);
  if ((await child.exited) !== 0) throw new Error(`${command.join(" ")}:\n${out}${err}`);
  return out;
}

async function packFolder(source: string, folder: string): Promise<string> {
  await run(projectRoot, process.execPath, "scripts/build.ts");
  const name = await run(source, "npm", "pack", "--ignore-scripts", "--pack-destination", folder);
  return join(folder, name.trim());
}

/** Builds and packs `balsa` into `folder`, and returns the path of the file. */
export const pack = (folder: string): Promise<string> => packFolder(projectRoot, folder);

/** Builds and packs `@balsa/client` into `folder`, and returns the path of the file. */
export const packClient = (folder: string): Promise<string> =>
  packFolder(join(projectRoot, "dist/client"), folder);
