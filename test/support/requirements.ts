/** What a test needs from the machine. A test whose requirement is not met is skipped. */

/** The install command for each package source. */
const INSTALL = {
  Debian: "apt-get install",
  "conda-forge": "micromamba create -p DIR -c conda-forge, with DIR/bin on the PATH:",
} as const;

/**
 * Returns `isMet`, for use in `test.skipIf`. If it is false, prints the line `skipped: REASON`,
 * from which a release run reports why tests were skipped.
 */
export function requires(isMet: boolean, reason: string): boolean {
  if (!isMet) console.warn(`skipped: ${reason}`);
  return isMet;
}

/** Requires programs on the PATH. `packages` maps each program to the package that installs it. */
export function hasPrograms(
  packages: Readonly<Record<string, string>>,
  source: keyof typeof INSTALL = "Debian",
): boolean {
  const missing = Object.keys(packages).filter((program) => Bun.which(program) === null);
  const names = [...new Set(missing.map((program) => packages[program]))].join(" ");
  const reason = `${missing.join(", ")} missing (${INSTALL[source]} ${names})`;
  return requires(missing.length === 0, reason);
}

/**
 * Requires the implementation of a program whose version output starts with `name`. macOS has
 * other implementations of `tar` and `openssl`, with different options.
 */
export function hasImplementation(versionCommand: readonly string[], name: string): boolean {
  const isMet =
    Bun.which(versionCommand[0]) !== null &&
    `${Bun.spawnSync([...versionCommand]).stdout}`.startsWith(name);
  return requires(isMet, `${name} missing`);
}
