/** What the quick and the slow tests of `last-copy` share. */
import { CopiedFiles, salvageNow } from "../store/salvage/copied-files";

export const keptOn = ({ disk }) => disk.list().filter((name) => name.startsWith("kept-"));

/** Salvages one set of kept files, as the manual describes, and returns the revision. */
export function salvageKept(node): number {
  const copy = CopiedFiles.of(node.disk);
  const kept = keptOn(node).map((name) => [
    name.replace(/^kept-\w+-\d+-|\.kept$/g, ""),
    copy.files.get(name),
  ]);
  copy.files.clear();
  for (const [name, bytes] of kept) copy.files.set(name, bytes);
  return salvageNow([copy]).state.revision;
}
