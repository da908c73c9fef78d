/**
 * `npm run build:playground [folder]` writes the playground as static files, which work under any
 * path of any web server. The default folder is `dist/playground`.
 */

import { join, resolve } from "node:path";
import { PLAYGROUND_PATH, PLAYGROUND_POLICY } from "../src/api/rest/dashboard/assets";
import { LicenseNotices, NOTICES_FILE } from "../src/program/pages/license-notices";
import { buildPlayground } from "../src/program/pages/static-files";
import { exitOnHelp, exitWithUsage } from "./usage";

const USAGE = "usage: npm run build:playground [folder]";

exitOnHelp(USAGE);
const [given, ...excess] = process.argv.slice(2);
if (given?.startsWith("-")) exitWithUsage(`unknown option ${given}`, USAGE);
if (excess.length > 0) exitWithUsage("too many arguments", USAGE);
// npm runs scripts in the package's root, and reports the caller's directory in INIT_CWD.
const folder =
  given === undefined
    ? join(import.meta.dir, "../dist/playground")
    : resolve(process.env.INIT_CWD ?? "", given);

const notices = new LicenseNotices();
const { assets, document } = await buildPlayground(notices);
for (const { name, plain } of assets) await Bun.write(join(folder, PLAYGROUND_PATH, name), plain);
// A static host sends no policy header, so the document carries the policy.
const policy = `<meta http-equiv="Content-Security-Policy" content="${PLAYGROUND_POLICY}">`;
const page = document.replace(/<meta charset[^>]*>/, (charset) => `${charset}\n${policy}`);
await Bun.write(join(folder, "index.html"), page);
await Bun.write(join(folder, NOTICES_FILE), notices.render());
console.log(folder);
