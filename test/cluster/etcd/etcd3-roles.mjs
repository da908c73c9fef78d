/** Manages users and roles with the npm client `etcd3`, and prints each result or error. */
import { Etcd3 } from "etcd3";

const hosts = process.argv[2];
const open = new Etcd3({ hosts });
const signIn = (username, password) => new Etcd3({ hosts, auth: { username, password } });
const show = async (label, pending) => {
  const result = await pending.then(
    (value) => JSON.stringify(value?.header || value?.client ? "done" : value),
    (error) => `${error.constructor.name}: ${error.message}`,
  );
  console.log(label, result);
};
const names = (list) => list.map(({ name }) => name);

const role = await open.role("npm").create();
await show("same role", open.role("npm").create());
await role.grant([
  { permission: "Readwrite", range: open.range({ prefix: "npm/" }) },
  { permission: "Read", key: "single" },
]);
await show("permissions", role.permissions());
await show("revoke", role.revoke({ permission: "Read", key: "single" }));
await show("revoke again", role.revoke({ permission: "Read", key: "single" }));
const user = await open.user("nina").create("first");
await show("same user", open.user("nina").create("first"));
await user.addRole(role);
await user.setPassword("second");
await show("roles", user.roles().then(names));
await show("users", open.getUsers().then(names));
await show("all roles", open.getRoles().then(names));
await show("unknown user", open.user("nobody").delete());
await (await open.user("root").create("r")).addRole("root");
await open.auth.authEnable();

const [root, nina, outdated] = [
  signIn("root", "r"),
  signIn("nina", "second"),
  signIn("nina", "first"),
];
await show("old password", outdated.get("npm/a").string());
await show("allowed", nina.put("npm/a").value("1").exec());
await show("denied", nina.put("other").value("1").exec());
await root.user("nina").setPassword("second");
await show("signs in again", nina.get("npm/a").string());
await root.user("nina").removeRole("npm");
await show("revoked", nina.get("npm/a").string());
await show("disable", root.auth.authDisable());
for (const client of [open, root, nina, outdated]) client.close();
