/** Whether a process goes on when its terminal closes. */
import { readFileSync } from "node:fs";

/**
 * Whether the process was started to outlive its terminal, as by `nohup`: a listener would undo
 * that. Null where the system does not tell.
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
