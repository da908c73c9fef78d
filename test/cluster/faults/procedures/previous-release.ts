/** The last release, for procedures that upgrade the manual's cluster from it. */
import { rmSync } from "node:fs";
import { PREVIOUS_RELEASE } from "../../../released/releases";
import { checkOutVersion } from "../../harness/earlier-version";
import { apiOf, commandOf, SERVE } from "./named-cluster";

export function checkOut() {
  const folder = checkOutVersion(PREVIOUS_RELEASE);
  const remove = () => rmSync(folder, { recursive: true });
  return { folder, program: `${folder}/src/balsa.sh`, [Symbol.dispose]: remove };
}

/** The command of the node `name` with a `balsa` program. */
export const serve = (name: string, program: string) =>
  `${commandOf(name, SERVE).replace("balsa", program)} --api ${apiOf(name)}`;
