/** Preloaded into a node. Delays each background sync by the milliseconds in `SYNC_DELAY_FILE`. */
const fs = require("node:fs");

const { fdatasync } = fs;
fs.fdatasync = (descriptor, done) => {
  const delayMs = Number(fs.readFileSync(process.env.SYNC_DELAY_FILE, "utf8"));
  if (delayMs === 0) fdatasync(descriptor, done);
  else setTimeout(fdatasync, delayMs, descriptor, done);
};
