/**
 * The fixed cases, and the calls of one seed. Each starts and ends without keys, leases, users or
 * authentication.
 */
import { randomFrom, type SeededRandom } from "../../../support/seeded-random";
import type { Comparison } from "./comparison";
import {
  ALL_KEYS,
  bytes,
  type Call,
  FIXED_CALLS,
  LEASES,
  PASSWORD_HASH,
  Requests,
  ROLES,
  USERS,
} from "./requests";

const STEPS_WITHOUT_AUTH = 50;
const STEPS_WITH_AUTH = 80;

/** Runs the cases that random calls rarely reach, on servers that have just started. */
export async function runFixedCases(comparison: Comparison): Promise<void> {
  const asRoot = (...call: Call) => comparison.call("root", call);
  for (const call of FIXED_CALLS) await asRoot(...call);

  // A watch that starts at the compacted revision, where a key was overwritten.
  const key = bytes("a");
  for (const value of ["1", "2"]) await asRoot("Put", { key, value: bytes(value) });
  const { revision } = comparison;
  await asRoot("Compact", { revision });
  await comparison.watch("root", {
    create_request: { key, start_revision: revision, prev_kv: true },
  });
  await comparison.closeWatches();
  await asRoot("DeleteRange", ALL_KEYS);
}

export async function runSeed(comparison: Comparison, seed: number): Promise<void> {
  const random = randomFrom(seed);
  const requests = new Requests(random, () => comparison.revision);
  const asRoot = (...call: Call) => comparison.call("root", call);
  const run = async (steps: number, pickCaller: () => string) => {
    for (let step = 0; step < steps && comparison.unexpected.length === 0; step++) {
      await takeStep(comparison, random, requests, pickCaller());
    }
    await comparison.closeWatches();
  };

  await run(STEPS_WITHOUT_AUTH, () => "root");

  // Authentication cannot be enabled before the user root has its role.
  await asRoot("AuthEnable", {});
  await asRoot("UserAdd", { name: "root", hashedPassword: PASSWORD_HASH });
  await asRoot("AuthEnable", {});
  for (const name of ROLES.slice(random.below(2))) await asRoot("RoleAdd", { name });
  for (const [at, name] of USERS.entries()) {
    // etcd ignores the hash of a new user.
    await asRoot("UserAdd", { name, hashedPassword: PASSWORD_HASH });
    await asRoot("UserChangePassword", { name, hashedPassword: PASSWORD_HASH });
    await asRoot("UserGrantRole", { user: name, role: ROLES[at] });
  }
  for (const name of ROLES.slice(1)) {
    const permType = random.pick(["READ", "WRITE", "READWRITE", "READWRITE"]);
    const [key, range_end] = random
      .pick([
        ["\0", "\0"],
        ["a", "c"],
        ["b", "\0"],
      ])
      .map(bytes);
    await asRoot("RoleGrantPermission", { name, perm: { key, range_end, permType } });
    await asRoot("RoleGrantPermission", { name, perm: requests.permission() });
  }
  await asRoot("AuthEnable", {});
  for (const name of USERS) await comparison.logIn(name);

  await run(STEPS_WITH_AUTH, () =>
    random.pick(random.below(20) === 0 ? ["anonymous", "forged"] : USERS),
  );

  await asRoot("AuthDisable", {});
  // The users are deleted while they still have leases.
  for (const name of (await asRoot("UserList", {})).users ?? [])
    await asRoot("UserDelete", { name });
  for (const ID of LEASES) await asRoot("LeaseRevoke", { ID });
  await asRoot("DeleteRange", { ...ALL_KEYS, prev_kv: true });
  for (const role of (await asRoot("RoleList", {})).roles ?? [])
    await asRoot("RoleDelete", { role });
}

async function takeStep(
  comparison: Comparison,
  random: SeededRandom,
  requests: Requests,
  caller: string,
): Promise<void> {
  const kind = random.below(100);
  if (kind < 58) await comparison.call(caller, requests.keyCall());
  else if (kind < 74) await comparison.call(caller, requests.leaseCall());
  else if (kind < 83) await comparison.watch(caller, requests.watchRequest());
  else {
    const call = requests.authCall();
    const { error } = await comparison.call(caller, call);
    // A new password ends the user's session. Sometimes the user keeps sending the old token.
    const needsLogin = call[0] === "UserChangePassword" && error === undefined;
    if (needsLogin && random.below(4) > 0) await comparison.logIn(call[1].name);
  }
}
