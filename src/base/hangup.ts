/** Detects whether SIGHUP is ignored. */
import { readFileSync } from "node:fs";

/**
 * Whether the process was started with SIGHUP ignored, as by `nohup`. Installing a signal listener
 * would undo that. Returns null if the system does not report it.
 */
export function isHangupIgnored(): boolean | null {
  try {
    const status = readFileSync("/proc/self/status", "utf8");
    const [, mask] = /^SigIgn:\s*([0-9a-f]+)$/m.exec(status) ?? [];
    return mask === undefined ? null : (BigInt(`0x${mask}`) & 1n) === 1n;
  } catch {
    return null;
  }
}
