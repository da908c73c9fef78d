/** Checks a run's prerequisites before anything is started. */

/** A required program and its Debian package. */
export interface Requirement {
  readonly program: string;
  readonly debianPackage: string;
}

const needs = (debianPackage: string, ...programs: readonly string[]): readonly Requirement[] =>
  programs.map((program) => ({ program, debianPackage }));

export const ETCD = needs("etcd-server", "etcd");
/** The load generator for all HTTP peers. */
export const WRK = needs("wrk", "wrk");
export const REDIS: readonly Requirement[] = [
  ...needs("redis-server", "redis-server"),
  ...needs("redis-tools", "redis-benchmark", "redis-cli"),
];
/** The default requirements of a scenario. */
export const REQUIREMENTS: readonly Requirement[] = [...ETCD, ...REDIS, ...WRK];
/** Returns an error message if a program is missing, otherwise null. */
export function checkRequirements(
  requirements: readonly Requirement[],
  isInstalled: (program: string) => boolean,
): string | null {
  const missing = requirements.filter(({ program }) => !isInstalled(program));
  if (missing.length === 0) return null;
  const programs = [...new Set(missing.map(({ program }) => program))].join(", ");
  const packages = [...new Set(missing.map(({ debianPackage }) => debianPackage))].join(" ");
  return `missing: ${programs}; install: apt-get install ${packages}`;
}

/** Returns an error message if the folder is in memory, where syncs are free, otherwise null. */
export const checkDisk = (folder: string, fileSystem: string): string | null =>
  fileSystem === "tmpfs" || fileSystem === "ramfs"
    ? `${folder} is in memory, where fdatasync costs nothing; set TMPDIR to a folder on a disk`
    : null;

export const isOnPath = (program: string) => Bun.which(program) !== null;
