/** Finds test files by name, and builds the arguments with which Bun runs them. */
import { join, relative, resolve } from "node:path";

/** These tests need the namespaces that the folder's `run.ts` creates. */
export const KUBERNETES = "test/kubernetes";

const FOLDERS = ["test", "examples"];
const ENDING = /(\.slow)?\.test\.tsx?$/;

/**
 * Returns the arguments that make Bun run these files, even those that bunfig.toml ignores. The
 * limit for each test and hook is that of `test:etcd` and `test:install`. Tests that mostly wait
 * are concurrent, but each starts a cluster, so few run at once.
 */
export const bunTestArguments = (paths: readonly string[]): readonly string[] => [
  "test",
  ...paths.map((path) => `./${path}`),
  ...["--path-ignore-patterns", "none", "--timeout", "600000", "--max-concurrency", "3"],
];

function listTestFiles(root: string): readonly string[] {
  const glob = new Bun.Glob("**/*.test.{ts,tsx}");
  return FOLDERS.flatMap((folder) =>
    [...glob.scanSync(join(root, folder))].map((path) => `${folder}/${path}`),
  )
    .filter((path) => !path.includes("/node_modules/"))
    .sort();
}

function findByName(name: string, files: readonly string[], root: string, cwd: string) {
  for (const base of [cwd, root]) {
    const path = relative(root, resolve(base, name));
    const found = files.filter((file) => `${file}/`.startsWith(`${path}/`));
    if (found.length > 0) return found;
  }
  const suffix = `/${name.replace(/^\.\//, "")}`;
  const found = files.filter((file) =>
    [file, file.replace(ENDING, "")].some((path) => `/${path}`.endsWith(suffix)),
  );
  if (found.length === 0) throw new Error(`no test file is named ${name}`);
  // A file and its slow cases have the same name.
  const names = new Set(found.map((file) => file.replace(ENDING, "")));
  if (names.size > 1) throw new Error(`${name} is ambiguous:\n  ${found.join("\n  ")}`);
  return found;
}

/**
 * Returns Bun's arguments for those of `npm run test:file`. Throws if a name is missing, unknown or
 * ambiguous.
 */
export function testFileCommand(
  args: readonly string[],
  root: string,
  cwd: string,
): readonly string[] {
  const firstOption = args.findIndex((arg) => arg.startsWith("-"));
  const names = firstOption === -1 ? args : args.slice(0, firstOption);
  const options = args.slice(names.length);
  if (names.length === 0) throw new Error("name a test file before any options");
  const files = listTestFiles(root);
  const paths = [...new Set(names.flatMap((name) => findByName(name, files, root, cwd)))];
  const needsKubelet = (path: string) => path.startsWith(`${KUBERNETES}/`);
  if (paths.every(needsKubelet)) return [`${KUBERNETES}/run.ts`, ...options];
  if (paths.some(needsKubelet)) throw new Error(`${KUBERNETES} cannot run with other tests`);
  return [...bunTestArguments(paths), ...options];
}
