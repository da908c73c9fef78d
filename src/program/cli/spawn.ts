/**
 * Starts a command with `posix_spawn`. The runtime's own `spawn` would change what it inherits: it
 * re-encodes the environment, closes file descriptors and resets ignored signals.
 */
import { ptr } from "bun:ffi";
import { constants } from "node:os";
import { getSystemErrorName } from "node:util";
import { type CLibrary, cLibrary } from "../../platform/libc";
import { UsageError } from "./exit-codes";

/** What the caller of `balsa` passed to it, before the launcher or the runtime changed anything. */
export interface Inheritance {
  /** `NAME=value` entries, which need not be UTF-8. */
  readonly environment: readonly Buffer[];
  /** Open file descriptors above 2. */
  readonly descriptors: readonly number[];
  /** The soft limit of open files, which the runtime raises; null if unknown. */
  readonly openFilesMax: number | null;
}

const RLIMIT_NOFILE = process.platform === "linux" ? 7 : 8;
const POSIX_SPAWN_SETSIGDEF = 4;
const PR_SET_CHILD_SUBREAPER = 36;
const [F_GETFL, F_SETFL, O_NONBLOCK] = [3, 4, 0o4000];
const WNOHANG = 1;
/** Larger than any of the C library's opaque structures. */
const STRUCT_BYTES = 1_024;
/** A shell reports a process that a signal killed as this plus the signal's number. */
const SIGNALLED = 128;

function libc(): CLibrary {
  const library = cLibrary();
  if (library === null) throw new Error("commands cannot be run: the C library was not found");
  return library;
}

/** On Linux, makes orphaned descendants children of this process, so that they can be found. */
export function adoptOrphans(): void {
  libc().linux?.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
}

/** Collects a child that has exited and returns its exit code; null while it runs. */
export function reap(pid: number): number | null {
  const status = new Int32Array(1);
  if (libc().waitpid(pid, status, WNOHANG) !== pid) return null;
  const [bits = 0] = status;
  const signal = bits & 0x7f;
  return signal === 0 ? (bits >> 8) & 0xff : SIGNALLED + signal;
}

/** Returns the process id. **Errors**: `UsageError` if the program cannot be run. */
export function spawnCommand(command: readonly string[], inheritance: Inheritance): number {
  const [program = "", ...args] = command;
  makeStandardStreamsBlock();
  let result = spawn(command, inheritance);
  if (result === -constants.errno.ENOEXEC) {
    // Like `execvp`, treat an executable file without `#!` as a shell script.
    result = spawn(["/bin/sh", Bun.which(program) ?? program, ...args], inheritance);
  }
  if (result > 0) return result;
  const code = getSystemErrorName(result);
  const reason = { ENOENT: "there is no such program", EACCES: "permission denied" }[code] ?? code;
  throw new UsageError(`${program} cannot be run: ${reason}`);
}

/** The runtime makes pipes non-blocking, and most programs fail on `EAGAIN`. */
function makeStandardStreamsBlock(): void {
  const { linux } = libc();
  for (const descriptor of [0, 1, 2]) {
    const flags = linux?.fcntl(descriptor, F_GETFL, 0) ?? -1;
    if (flags >= 0) linux?.fcntl(descriptor, F_SETFL, flags & ~O_NONBLOCK);
  }
}

/** Returns the process id, or the negated `errno`. */
function spawn(command: readonly string[], inheritance: Inheritance): number {
  const c = libc();
  const struct = () => Buffer.alloc(STRUCT_BYTES);
  const [actions, attributes, signals] = [struct(), struct(), struct()];
  c.posix_spawn_file_actions_init(actions);
  // Duplicating a descriptor onto itself clears the close-on-exec flag that the runtime has set.
  for (const descriptor of inheritance.descriptors) {
    c.posix_spawn_file_actions_adddup2(actions, descriptor, descriptor);
  }
  // The runtime ignores these two for itself.
  c.sigaddset(signals, constants.signals.SIGPIPE);
  c.sigaddset(signals, constants.signals.SIGXFSZ);
  c.posix_spawnattr_init(attributes);
  c.posix_spawnattr_setsigdefault(attributes, signals);
  c.posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETSIGDEF);
  const program = Buffer.from(`${command[0]}\0`);
  const argv = stringArray(command.map((arg) => Buffer.from(arg)));
  const envp = stringArray(inheritance.environment);
  const pid = new Int32Array(1);
  const errno = withOpenFilesMax(inheritance.openFilesMax, () =>
    c.posix_spawnp(pid, program, actions, attributes, argv, envp),
  );
  return errno === 0 ? (pid[0] ?? 0) : -errno;
}

function withOpenFilesMax<Result>(softLimit: number | null, work: () => Result): Result {
  const own = new BigUint64Array(2);
  if (softLimit === null || libc().getrlimit(RLIMIT_NOFILE, own) !== 0) return work();
  libc().setrlimit(RLIMIT_NOFILE, own.with(0, BigInt(softLimit)));
  try {
    return work();
  } finally {
    libc().setrlimit(RLIMIT_NOFILE, own);
  }
}

/** A null-terminated `char *[]` followed by its strings, in one buffer that keeps them alive. */
function stringArray(strings: readonly Buffer[]): Buffer {
  let offset = 8 * (strings.length + 1);
  const bytes = strings.reduce((sum, { length }) => sum + length + 1, offset);
  // The contents of an explicit ArrayBuffer never move.
  const array = Buffer.from(new ArrayBuffer(bytes));
  for (const [index, string] of strings.entries()) {
    array.writeBigUInt64LE(BigInt(ptr(array)) + BigInt(offset), 8 * index);
    offset += string.copy(array, offset) + 1;
  }
  return array;
}
