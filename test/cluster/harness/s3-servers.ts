/** Real S3 servers on the loopback interface, each with the empty bucket `backups`. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { S3Client } from "../../../src/platform/s3-client";
import { eventually } from "./deadline";
import { freePort } from "./ports";

const START_MS_MAX = 120_000;
const [accessKeyId, secretAccessKey] = ["balsa-test", "balsa-test-secret"];

/** Prepares `folder`, and returns the command that serves it. */
type Launcher = (folder: string, port: number) => string[];

export const seaweedfs: Launcher = (folder, port) => {
  const credentials = [{ accessKey: accessKeyId, secretKey: secretAccessKey }];
  const identities = [{ name: "test", credentials, actions: ["Admin", "Read", "Write", "List"] }];
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
  const ports = ["master", "volume", "filer"].flatMap((part) => [
    `-${part}.port=${freePort()}`,
    `-${part}.port.grpc=${freePort()}`,
  ]);
  return [
    ...["weed", "server", `-dir=${folder}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", ...ports],
    ...["-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=20"],
    ...["-s3", `-s3.port=${port}`, `-s3.port.grpc=${freePort()}`, "-s3.port.iceberg=0"],
    ...["-s3.config=s3.json", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"],
  ];
};

export const rclone: Launcher = (folder, port) => {
  mkdirSync(join(folder, "data"));
  const flags = ["--addr", `127.0.0.1:${port}`, "--auth-key", `${accessKeyId},${secretAccessKey}`];
  return ["rclone", "serve", "s3", ...flags, join(folder, "data")];
};

export const minio: Launcher = (folder, port) => [
  ...["env", "MINIO_BROWSER=off", "MINIO_UPDATE=off"],
  ...[`MINIO_ROOT_USER=${accessKeyId}`, `MINIO_ROOT_PASSWORD=${secretAccessKey}`],
  ...["minio", "server", join(folder, "data"), "--address", `127.0.0.1:${port}`],
];

/** Within `withS3Server(minio, …)`, switches the `S3_` variables to an account with this policy. */
export function limitMinioAccount(policy: string, folder: string): void {
  const [user, secret] = ["limited", "limited-secret"];
  const host = process.env.S3_ENDPOINT?.replace("//", `//${accessKeyId}:${secretAccessKey}@`);
  const env = { HOME: folder, PATH: process.env.PATH, MC_HOST_s3: host };
  writeFileSync(join(folder, "policy.json"), policy);
  for (const command of [
    `user add s3 ${user} ${secret}`,
    "policy create s3 prefix policy.json",
    `policy attach s3 prefix --user ${user}`,
  ]) {
    const ran = Bun.spawnSync(["mc", "admin", ...command.split(" ")], { cwd: folder, env });
    if (!ran.success) throw new Error(`mc admin ${command}: ${ran.stderr}`);
  }
  Object.assign(process.env, { S3_ACCESS_KEY_ID: user, S3_SECRET_ACCESS_KEY: secret });
}

/** Runs `task` while the server runs. Nodes and commands inherit its `S3_` variables. */
export async function withS3Server(launcher: Launcher, task: () => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "balsa-s3-"));
  const port = freePort();
  const endpoint = `http://127.0.0.1:${port}`;
  const server = Bun.spawn(launcher(folder, port), {
    cwd: folder,
    env: { HOME: folder, PATH: process.env.PATH },
    stdio: ["ignore", "ignore", "ignore"],
  });
  const variables = {
    S3_ENDPOINT: endpoint,
    S3_ACCESS_KEY_ID: accessKeyId,
    S3_SECRET_ACCESS_KEY: secretAccessKey,
  };
  try {
    const client = new S3Client("backups", { accessKeyId, endpoint, secretAccessKey });
    await eventually("a bucket", START_MS_MAX, () => client.send({ method: "PUT", key: "" }));
    Object.assign(process.env, variables);
    await task();
  } finally {
    for (const name of Object.keys(variables)) delete process.env[name];
    server.kill("SIGKILL");
    await server.exited;
    rmSync(folder, { recursive: true, force: true });
  }
}
