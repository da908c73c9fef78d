/** Runs `work` without root privileges, because root ignores file permissions. */
export function asPlainUser<Result>(work: () => Result): Result {
  const user = process.geteuid?.() ?? 0;
  if (user === 0) process.seteuid?.(65_534);
  try {
    return work();
  } finally {
    process.seteuid?.(user);
  }
}
