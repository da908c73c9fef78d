/**
 * The base of the store's test rigs: a simulated disk, and a process that can crash at any
 * operation.
 */
import { SimulatedDisk } from "../../src/simulation/disk/disk";

export class CrashRig {
  disk = new SimulatedDisk();
  /** Whether the last process crashed at the operation that `dieAt` selected. */
  hasDied = false;

  /** Crashes the process at its `operation`-th disk operation from now. */
  dieAt(operation: number): void {
    let left = operation;
    this.disk.onOperation = () => {
      if (--left >= 0) return null;
      this.hasDied = true;
      return { kind: "crash" };
    };
  }

  /** Runs `work`. Returns true if it finished without a crash. */
  survives(work: () => void): boolean {
    try {
      work();
      return true;
    } catch (error) {
      if (this.hasDied) return false;
      throw error;
    }
  }

  /** Counts the disk operations of `work`. */
  operationsOf(work: () => void): number {
    let count = 0;
    this.disk.onOperation = () => {
      count++;
      return null;
    };
    work();
    return count;
  }
}
