/** Checks the files in `deploy/` with their own tools. `npm run test:kubernetes` runs the chart. */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseEnv } from "node:util";
import packageJson from "../../../package.json";
import { FLAGS, VARIABLES } from "../../../src/program/config";
import { readFlags } from "../../../src/program/flags";
import { projectRoot } from "../../architecture/source";
import { readPage } from "../../support/markdown";
import { hasPrograms } from "../../support/requirements";

const folder = mkdtempSync(join(tmpdir(), "balsa-deploy-"));
afterAll(() => rmSync(folder, { recursive: true }));

function run(...command: string[]): string {
  const { exitCode, stderr, stdout } = Bun.spawnSync(command, { cwd: projectRoot });
  if (exitCode !== 0) throw new Error(`${stderr}${stdout}`);
  return stdout.toString();
}

const unknownVariables = (environment: object) =>
  Object.keys(environment).filter((name) => !VARIABLES.has(name));

describe.skipIf(!hasPrograms({ helm: "kubernetes-helm" }, "conda-forge"))("the chart", () => {
  const template = (...flags: string[]) =>
    run("helm", "template", "kv", "deploy/helm/balsa", ...flags);
  const render = (values: readonly string[], ...flags: string[]) => {
    const text = template(
      "--set",
      ["image.repository=localhost/balsa", ...values].join(),
      ...flags,
    );
    const objects = Bun.YAML.parse(text);
    const find = (kind: string) => objects.find((object) => object.kind === kind);
    return { find, container: find("StatefulSet").spec.template.spec.containers[0] };
  };

  test("passes only known flags and renders the alert rules, with every option on", () => {
    const { container, find } = render(
      ["etcd.enabled=true,monitoring.enabled=true,backup.to=s3://b/p,backup.restore=s3://b/p/f"],
      ...["--set-file", "monitoring.rules=deploy/monitoring/alerts.yaml"],
    );
    expect(container.image).toBe(`localhost/balsa:${packageJson.version}`);
    expect(readFlags(container.args.slice(1), FLAGS).get("backup-to")).toBe("s3://b/p");
    const rules = Bun.YAML.parse(readPage("deploy/monitoring/alerts.yaml"));
    expect(find("PrometheusRule").spec).toEqual(rules);
    expect(find("ServiceMonitor").spec.endpoints[0]).toMatchObject({
      scheme: "https",
      basicAuth: { password: { name: "kv-balsa-auth", key: "metrics-password" } },
    });
  });

  test("creates no Secret without TLS and accounts, or if they exist", () => {
    const open = render(["tls.enabled=false", "auth.enabled=false"]);
    expect(open.container.readinessProbe.httpGet.scheme).toBe("HTTP");
    expect(open.find("Secret")).toBeUndefined();
    expect(render(["tls.existingSecret=a,auth.existingSecret=b"]).find("Secret")).toBeUndefined();
  });

  test("rejects a missing image, a misspelled value and backups to a pod's own disk", () => {
    expect(() => template()).toThrow("set image.repository");
    expect(() => render(["replicaCount=5"])).toThrow("replicaCount");
    expect(() => render(["backup.to=/data/backups"])).toThrow("backup.to must be");
  });
});

test.skipIf(!hasPrograms({ "docker-compose": "docker-compose" }, "conda-forge"))(
  "the Compose file is valid, and each host name is a peer",
  () => {
    const config = run("docker-compose", "-f", "deploy/compose.yaml", "config", "--format=json");
    const services = Object.values(JSON.parse(config).services);
    expect(services).toHaveLength(3);
    for (const { environment, hostname, image } of services) {
      expect(image).toBe(`localhost/balsa:${packageJson.version}`);
      expect(environment.BALSA_PEERS.split(",")).toContain(`${hostname}=${hostname}:9080`);
      expect(unknownVariables(environment)).toEqual([]);
    }
  },
);

test.skipIf(!hasPrograms({ "systemd-analyze": "systemd" }))(
  "the unit is valid and hardened",
  () => {
    const unit = join(folder, "balsa.service");
    // The check requires that the program exists.
    const text = readPage("deploy/systemd/balsa.service");
    writeFileSync(unit, text.replace("/usr/local/bin/balsa", process.execPath));
    run("systemd-analyze", "verify", "--recursive-errors=no", unit);
    // The threshold is in tenths: an exposure above 2.0 fails.
    run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit);
    expect(unknownVariables(parseEnv(readPage("deploy/systemd/balsa.env")))).toEqual([]);
  },
);
