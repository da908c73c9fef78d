/** Lists what a move between Balsa and etcd leaves out, for `backup verify` and the log. */
import { escapeControls } from "../../../base/control-characters";
import { AccessTable, hasClusterRight, mayRead } from "../../../model/access";
import type { Access } from "../../../model/account";
import { isBcrypt } from "../../../model/password-hash";
import { logIndex } from "../../../model/types";
import { BALSA_BUCKET } from "./balsa-bucket";
import type { BoltReader } from "./bolt-reader";

const IMPORTED_BUCKETS = ["key", "meta", "lease", "auth", "authUsers", "authRoles"];
/** They describe the old cluster, and a restore in etcd replaces them too. */
const CLUSTER_BUCKETS = ["cluster", "members", "members_removed", BALSA_BUCKET];
const SHOWN_BUCKETS_MAX = 10;
const SHOWN_LENGTH_MAX = 80;

/** Lists the contents of etcd's database that are not imported. */
export function listSkipped(database: BoltReader): readonly string[] {
  const known = [...IMPORTED_BUCKETS, ...CLUSTER_BUCKETS, "alarm"];
  const unknown = database.bucketNames
    .filter((name) => !known.includes(name))
    .slice(0, SHOWN_BUCKETS_MAX)
    .map((name) => escapeControls(name.slice(0, SHOWN_LENGTH_MAX)))
    .map((name) => `the unknown bucket "${name}" is not imported`);
  if (database.entries("alarm").next().done) return unknown;
  return ["etcd had an active alarm, which is not imported; check its cause", ...unknown];
}

/** Lists what etcd cannot express of these accounts. A restore in Balsa keeps all of it. */
export function listAccountLosses(access: Access): readonly string[] {
  const table = new AccessTable(logIndex(1), access);
  const losses: string[] = [];
  let hasAdministrator = false;
  for (const { authMethod, id, name } of access.accounts) {
    const add = (loss: string) =>
      losses.push(`after a move to etcd, the account "${escapeControls(name)}" ${loss}`);
    const rights = table.get(id);
    if (authMethod.kind === "token" || rights === undefined) {
      add("is left out, because it has a token");
      continue;
    }
    const canSignIn = authMethod.kind !== "password" || isBcrypt(authMethod.hash);
    if (!canSignIn) add("needs a new password");
    if (hasClusterRight(rights, "administer")) {
      hasAdministrator ||= canSignIn;
      continue;
    }
    if (hasClusterRight(rights, "operate")) add("loses the right operate");
    if (rights.writable.some((range) => !mayRead(rights, range))) {
      add("can also delete the keys that it may write but not read");
    }
  }
  if (access.isEnabled && !hasAdministrator) {
    losses.push("after a move to etcd, no administrator can sign in");
  }
  return losses;
}
