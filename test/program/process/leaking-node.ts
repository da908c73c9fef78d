/** Preloaded into a node: its machine has little memory, and SIGUSR2 leaks nearly all of it. */
const LIMIT_BYTES = 512 * 1024 * 1024;
const LEAK_BYTES = 4 * 1024 * 1024;

// An import would bind the original function before it is replaced.
require("node:os").totalmem = () => LIMIT_BYTES;

const leaked: Uint8Array[] = [];
process.on("SIGUSR2", () =>
  // Repeats, because the node collects garbage near its limit.
  setInterval(() => {
    while (process.memoryUsage.rss() < 0.95 * LIMIT_BYTES) {
      leaked.push(new Uint8Array(LEAK_BYTES).fill(1));
    }
  }, 100),
);

export {};
