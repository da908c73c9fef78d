/** A disk operation that a process is about to perform. */
export interface DiskOperation {
  readonly kind: "create" | "read" | "write" | "sync" | "rename" | "remove" | "syncDirectory";
  /** The file's name, empty for the directory. */
  readonly name: string;
}

/**
 * A fault injected into one operation. `bytesTaken` is the number of bytes written before the write
 * stops. A `shortWrite` returns that count, as `write(2)` can.
 */
export type DiskFault =
  | { readonly kind: "shortWrite"; readonly bytesTaken: number }
  | { readonly kind: "noSpace"; readonly bytesTaken: number }
  /** A failed sync loses the data it covered, even if later syncs succeed. */
  | { readonly kind: "ioError" }
  /** The process dies just before the operation. */
  | { readonly kind: "crash" };

/** Thrown when a dead process attempts I/O. The operation has no effect. */
export class ProcessDiedError extends Error {
  override readonly name = "ProcessDiedError";
}
