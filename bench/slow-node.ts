/**
 * The node of `src/main.ts` with a switchable slow disk. Each SIGUSR2 toggles an extra delay of 20
 * ms on every data sync.
 */

import { main } from "../src/main";
import { DataDirectory } from "../src/platform/files";

/** Typical of a busy spinning disk. */
const SYNC_DELAY_MS = 20;

let delayMs = 0;
process.on("SIGUSR2", () => {
  delayMs = delayMs === 0 ? SYNC_DELAY_MS : 0;
});

const { open } = DataDirectory.prototype;
DataDirectory.prototype.open = function slowlySynced(name, options) {
  const file = open.call(this, name, options);
  const dataSync = file.dataSync.bind(file);
  const startDataSync = file.startDataSync.bind(file);
  file.dataSync = () => {
    dataSync();
    Bun.sleepSync(delayMs);
  };
  file.startDataSync = (done) =>
    startDataSync((error) => {
      if (delayMs === 0) done(error);
      else setTimeout(() => done(error), delayMs);
    });
  return file;
};

process.exitCode = await main(process.argv.slice(2));
