/**
 * `npm run build:rootfs [target]` writes `dist/rootfs`, the files of the container image: the
 * binary and this machine's C library. With a target such as `linux-arm64`, it writes only the
 * binary, and the image needs a base that has glibc. `--native` selects the native binary.
 */
import {
  appendFileSync,
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { NOTICES_FILE } from "../src/program/pages/license-notices";
import { readBuildArguments } from "./build-arguments";
import { runProgram } from "./run-program";
import { noticesOfBinary, systemLibrariesNotice } from "./runtime-notices";

/** glibc before 2.34 loads these at run time to resolve host names. */
const RESOLVER_LIBRARIES = ["libnss_dns.so.2", "libnss_files.so.2", "libresolv.so.2"];
const DOCUMENTS = "usr/share/doc/balsa";

const root = join(import.meta.dir, "..");
const rootfs = join(root, "dist/rootfs");
const [target, ...rest] = readBuildArguments("build:rootfs").targets;

function findLibraries(binary: string): string[] {
  const linked: string[] = runProgram(root, "ldd", binary).match(/\/\S+/g) ?? [];
  const resolvers = linked
    .filter((path) => path.endsWith("/libc.so.6"))
    .flatMap((libc) => RESOLVER_LIBRARIES.map((name) => join(dirname(libc), name)));
  return [...linked, ...resolvers.filter((path) => existsSync(path))];
}

function install(source: string, path: string): void {
  const copy = join(rootfs, "system", path);
  mkdirSync(dirname(copy), { recursive: true });
  cpSync(source, copy, { dereference: true });
}

if (rest.length > 0 || !(target ?? `${process.platform}-`).startsWith("linux-")) {
  console.error("name one Linux target: npm run build:rootfs linux-x64, or linux-arm64");
  process.exit(2);
}
const builder = join(import.meta.dir, "build-binary.ts");
const binary = runProgram(root, process.execPath, builder, ...process.argv.slice(2)).trim();
rmSync(rootfs, { recursive: true, force: true });
install(binary, "usr/local/bin/balsa");
install(join(root, "LICENSE"), join(DOCUMENTS, "LICENSE"));
install(noticesOfBinary(binary), join(DOCUMENTS, NOTICES_FILE));
if (target === undefined) {
  const libraries = findLibraries(binary);
  for (const library of libraries) install(library, library);
  appendFileSync(join(rootfs, "system", DOCUMENTS, NOTICES_FILE), systemLibrariesNotice(libraries));
}
mkdirSync(join(rootfs, "data"));
// The image's user does not own these files, and must read them whatever the umask was.
for (const path of readdirSync(rootfs, { recursive: true, encoding: "utf8" })) {
  chmodSync(join(rootfs, path), dirname(path).endsWith(DOCUMENTS) ? 0o644 : 0o755);
}
console.log(rootfs);
