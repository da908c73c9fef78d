/** The table of roles in the accounts view. */

import { formatName } from "../../../base/control-characters";
import { ROOT_ROLE } from "../../../client/admin/own-rights";
import type { Role } from "../../../client/index";
import { describePermissions } from "../view/accounts";

export const RoleTable = ({ roles }: { readonly roles: readonly Role[] }) => (
  <table class="accounts roles stacked">
    <thead>
      <tr>
        <th scope="col">Role</th>
        <th scope="col">Reads</th>
        <th scope="col">Writes</th>
        <th scope="col">Cluster right</th>
      </tr>
    </thead>
    <tbody>
      {roles.map((role) => (
        <tr key={role.name}>
          <td class="mono">
            <b>{formatName(role.name)}</b>
          </td>
          <td class="mono" data-label="reads">
            {describePermissions(role, "read")}
          </td>
          <td class="mono" data-label="writes">
            {describePermissions(role, "write")}
          </td>
          <td data-label="cluster right">
            {role.name === ROOT_ROLE ? "administer" : role.cluster}
          </td>
        </tr>
      ))}
    </tbody>
  </table>
);
