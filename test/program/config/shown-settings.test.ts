/** The flags that a node shows to operators contain no secrets. */
import { expect, test } from "bun:test";
import { FLAGS, readInvocation } from "../../../src/program/config/config";
import { showSettings } from "../../../src/program/config/shown-settings";

const shown = (name: string, value: string) =>
  showSettings(FLAGS, new Map([[name, value]])).find((one) => one.name === name)?.value;

test.each([[["--id", "1"]], [["--name", "a"]]])("lists the flags and variables of %j", (args) => {
  const environment = { BALSA_ELECTION_TIMEOUT: "2s", BALSA_CLUSTER_TOKEN: "hunter2" };
  const { settings } = readInvocation(args, { ...environment, BALSA_TOKEN: "hunter2" }).config;
  expect(settings).toContainEqual({ name: "election-timeout", value: "2s", isDefault: false });
  expect(settings).toContainEqual({ name: "log-level", value: "info", isDefault: true });
  expect(settings).toContainEqual({ name: "cluster-token", value: null, isDefault: false });
  expect(JSON.stringify(settings)).not.toContain("hunter2");
});

test.each(["admin-password-file", "metrics-password-file", "tls-key", "peer-tls-key"])(
  "hides --%s",
  (name) => expect(shown(name, "hunter2")).toBeNull(),
);

test.each([
  ["s3://bucket/prefix", "s3://bucket/prefix"],
  ["/backups/a@b", "/backups/a@b"],
  ["s3://id:hunter2@bucket/prefix", "s3://***@bucket/prefix"],
  ["s3://id:hun/te@r2@bucket/prefix", "s3://***@bucket/prefix"],
  ["s3://bucket/file?signature=hunter2", "s3://bucket/file?***"],
  ["s3://id:hun?ter2@bucket", "s3://***"],
  ["s3://bucket?user=a@b&key=hunter2", "s3://***"],
])("shows %s as %s", (value, expected) => {
  expect([shown("backup-to", value), shown("restore", value)]).toEqual([expected, expected]);
});
