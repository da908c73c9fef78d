/** Checks how the leader authorizes operators, for every combination of its conditions. */
import { expect, test } from "bun:test";
import { OperatorRights } from "../../../src/actors/members/operator-rights";
import { CLUSTER_RIGHTS } from "../../../src/model/account";
import { logOf } from "../../machines/raft/raft-fixtures";

test("an operator is authorized only against accounts that no unapplied entry can change", () => {
  const mayOperate = (right) => CLUSTER_RIGHTS.indexOf(right) >= CLUSTER_RIGHTS.indexOf("operate");
  for (const cluster of [undefined, ...CLUSTER_RIGHTS]) {
    for (let bits = 0; bits < 8; bits++) {
      const [hasAppliedOwnTerm, isChangingAccess, isEnabled] = [1, 2, 4].map(
        (bit) => (bits & bit) > 0,
      );
      const access = { isEnabled, get: () => cluster && { cluster } };
      const rights = new OperatorRights(
        { access, appliedIndex: hasAppliedOwnTerm ? 2 : 1 },
        {
          raft: { context: { currentTerm: 2, log: logOf(1, 2) } },
          proposals: { isChangingAccess },
        },
      );
      const decision = !isEnabled || mayOperate(cluster) ? "allowed" : "forbidden";
      const expected = hasAppliedOwnTerm && !isChangingAccess ? decision : "not yet";
      const permission = rights.authorize(7);
      expect([cluster, bits, permission.code ?? permission]).toEqual([cluster, bits, expected]);
      expect(rights.authorize(undefined)).toBe("allowed");
    }
  }
});
