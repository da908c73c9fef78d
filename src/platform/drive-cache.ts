/** Flushes a drive's write cache with `fcntl`, on the calling thread or on a worker thread. */
import { constants } from "node:os";
import { getSystemErrorName } from "node:util";
import { Worker } from "node:worker_threads";
import { assert } from "../base/assert";
import { type CLibrary, cLibrary } from "./libc";

const { EINTR, EINVAL, ENOTSUP, ENOTTY, EOPNOTSUPP } = constants.errno;
/** A file system without the command, such as a network share, offers only the ordinary sync. */
const UNSUPPORTED: readonly number[] = [EINVAL, ENOTSUP, ENOTTY, EOPNOTSUPP];

/** Replies to each descriptor with `errno` or 0. As text, it needs no second file in a bundle. */
const WORKER_SOURCE = `
  const { dlopen, read } = require("bun:ffi");
  const { parentPort, workerData: { command, errnoFinder, name } } = require("node:worker_threads");
  const { symbols } = dlopen(name, {
    fcntl: { args: ["i32", "i32"], returns: "i32" },
    [errnoFinder]: { args: [], returns: "ptr" },
  });
  const errnoAddress = symbols[errnoFinder]();
  parentPort.on("message", (descriptor) => {
    const errno = symbols.fcntl(descriptor, command) === -1 ? read.i32(errnoAddress) : 0;
    parentPort.postMessage(errno);
  });
`;

interface Flush {
  readonly descriptor: number;
  readonly done: (error: Error | null) => void;
}

export class DriveCache {
  #worker: Worker | null = null;
  /** The worker completes these in order. */
  readonly #pending: Flush[] = [];

  /** `command` is a command of `fcntl` that takes no argument. */
  constructor(private readonly command: number) {}

  /** Blocks until the cache is flushed. Errors have a `code`, like those of `node:fs`. */
  flush(descriptor: number): void {
    const library = requireLibrary();
    let errno: number;
    do errno = library.fcntl(descriptor, this.command) === -1 ? library.errno() : 0;
    while (errno === EINTR);
    const error = toError(errno);
    if (error !== null) throw error;
  }

  /** The asynchronous form of `flush`. Only a pending flush keeps the process alive. */
  startFlush(descriptor: number, done: Flush["done"]): void {
    this.#worker ??= this.#startWorker();
    this.#pending.push({ descriptor, done });
    this.#worker.ref();
    this.#worker.postMessage(descriptor);
  }

  #startWorker(): Worker {
    const { errnoFinder, name } = requireLibrary();
    const workerData = { command: this.command, errnoFinder, name };
    return new Worker(WORKER_SOURCE, { eval: true, workerData })
      .on("message", (errno: number) => this.#onFlushed(errno))
      .on("error", (error: Error) => {
        this.#worker = null;
        for (const { done } of this.#pending.splice(0)) done(error);
      });
  }

  #onFlushed(errno: number): void {
    const flush = this.#pending.shift();
    assert(flush !== undefined, "the worker replies once to each request");
    if (this.#pending.length === 0) this.#worker?.unref();
    if (errno === EINTR) this.startFlush(flush.descriptor, flush.done);
    else flush.done(toError(errno));
  }
}

function requireLibrary(): CLibrary {
  const library = cLibrary();
  assert(library !== null, "the system has a C library");
  return library;
}

function toError(errno: number): Error | null {
  if (errno === 0 || UNSUPPORTED.includes(errno)) return null;
  const code = getSystemErrorName(-errno);
  return Object.assign(new Error(`${code}: the drive's cache could not be flushed`), { code });
}
