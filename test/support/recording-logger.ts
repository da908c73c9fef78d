import type { Logger } from "../../src/actors/runtime/logger";

/** A logger for tests. `take` returns the lines since its last call, as "level: message". */
export function recordingLogger(): { readonly logger: Logger; take(): string[] } {
  const lines: string[] = [];
  return {
    logger: (level, message) => void lines.push(`${level}: ${message}`),
    take: () => lines.splice(0),
  };
}
