/** Checks a run's prerequisites before anything is started. */

/** Where to get each program. */
const SOURCES = {
  node: "nodejs.org",
  etcd: "etcd.io, or Debian's etcd-server",
  gcc: "Debian's gcc",
  "redis-server": "Debian's redis-server",
  "kube-apiserver": "kubernetes.io, or conda-forge's kubernetes-server",
};
export type Program = keyof typeof SOURCES;

/** The oldest version whose JSON gateway is at `/v3`. The results name the version. */
const ETCD_VERSION_MIN = "3.4";

/** Returns an error message if a program is missing or too old, otherwise null. */
export function checkPrograms(
  programs: readonly Program[],
  findVersion: (program: Program) => string | null,
): string | null {
  const problems = [...new Set(programs)].flatMap((program) => {
    const version = findVersion(program);
    if (version === null) return `${program} is not on the PATH; get it from ${SOURCES[program]}`;
    if (program !== "etcd" || Bun.semver.satisfies(version, `>=${ETCD_VERSION_MIN}`)) return [];
    return `etcd ${version} is too old; put ${ETCD_VERSION_MIN} or later first on the PATH`;
  });
  return problems.length === 0 ? null : problems.join("\n");
}

/** Returns an error message if the folder is in memory, where syncs are free, otherwise null. */
export const checkDisk = (folder: string, fileSystem: string): string | null =>
  fileSystem === "tmpfs" || fileSystem === "ramfs"
    ? `${folder} is in memory, where fdatasync costs nothing; set TMPDIR to a folder on a disk`
    : null;
