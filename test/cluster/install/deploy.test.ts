/** Checks the files in `deploy/` with their own tools. `npm run test:kubernetes` runs the chart. */
import { afterAll, describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseEnv } from "node:util";
import packageJson from "../../../package.json";
import { FLAGS, VARIABLES } from "../../../src/program/config/config";
import { readFlags } from "../../../src/program/config/flags";
import { projectRoot } from "../../architecture/source";
import { readPage } from "../../support/markdown";
import { hasPrograms } from "../../support/requirements";
import { kubernetesEndpoints } from "../harness/balancers";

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
    return { find, objects, container: find("StatefulSet").spec.template.spec.containers[0] };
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

  test("exposes the etcd port in both Services only if it is enabled", () => {
    const hasEtcdPort = (...values: string[]) =>
      render(values)
        .objects.filter(({ kind }) => kind === "Service")
        .map(({ spec }) => spec.ports.some(({ port }) => port === 2379));
    expect(hasEtcdPort("etcd.enabled=true")).toEqual([true, true]);
    expect(hasEtcdPort()).toEqual([false, false]);
  });

  test("waives exactly the protections that are turned off", () => {
    const waiversOf = (...values: string[]) =>
      render(values).container.env.find(({ name }) => name === "BALSA_INSECURE")?.value;
    expect(waiversOf()).toBeUndefined();
    expect(waiversOf("tls.enabled=false")).toBe("plain-clients,plain-peers");
    expect(waiversOf("auth.enabled=false")).toBe("no-accounts");
  });

  test("creates no Secret without TLS and accounts, or if they exist", () => {
    const open = render(["tls.enabled=false", "auth.enabled=false"]);
    expect(open.container.readinessProbe.httpGet.scheme).toBe("HTTP");
    expect(open.find("Secret")).toBeUndefined();
    expect(render(["tls.existingSecret=a,auth.existingSecret=b"]).find("Secret")).toBeUndefined();
  });

  test("prints the manual's endpoints in its notes, and the pods for etcd's clients", () => {
    // `helm template` omits the notes, so a copy of the chart renders them as an object.
    const chart = join(folder, "chart");
    cpSync(join(projectRoot, "deploy/helm/balsa"), chart, { recursive: true });
    const wrapper = 'notes: {{ include "balsa/templates/NOTES.txt" . | toJson }}';
    writeFileSync(join(chart, "templates/shown.yaml"), wrapper);
    const values = "image.repository=localhost/balsa,etcd.enabled=true";
    const flags = ["--namespace", "default", "--set", values, "-s", "templates/shown.yaml"];
    const { notes } = Bun.YAML.parse(run("helm", "template", "balsa", chart, ...flags));
    const endpoints = kubernetesEndpoints();
    expect(notes).toContain(` BALSA_ENDPOINTS=${endpoints}\n`);
    const pods = endpoints.slice(1).map((pod) => `https://${pod.replace("8080", "2379")}`);
    expect(notes).toContain(` ETCDCTL_ENDPOINTS=${pods}\n`);
  });

  test("pins the cluster, or names the one to give up", () => {
    const { container } = render(["clusterId=ab12,newClusterAfter=cd34"]);
    const flags = readFlags(container.args.slice(1), FLAGS);
    expect([flags.get("cluster-id"), flags.get("new-cluster-after")]).toEqual(["ab12", "cd34"]);
  });

  test("passes leaderPriority as one number or by pod name, and rejects bad values", () => {
    const flagOf = (...values: string[]) =>
      readFlags(render(values).container.args.slice(1), FLAGS).get("leader-priority");
    expect(flagOf()).toBeUndefined();
    expect(flagOf("leaderPriority=80")).toBe("80");
    const pods = ["0=80", "1=null", "2=1"].map((entry) => `leaderPriority.kv-balsa-${entry}`);
    expect(flagOf(...pods)).toBe("kv-balsa-0=80,kv-balsa-2=1");
    for (const bad of ["=0", "=high", ".kv-balsa-0=101", ".0=80"]) {
      expect(() => flagOf(`leaderPriority${bad}`)).toThrow(/leaderPriority|propertyName/);
    }
  });

  test("puts every object in the namespace that the names of the peers contain", () => {
    const all = "monitoring.enabled=true,serviceAccount.create=true,stopped=true,recover.pod=kv-0";
    const rules = "monitoring.rules=deploy/monitoring/alerts.yaml";
    const { objects } = render([all], "--namespace=123", "--set-file", rules);
    expect(new Set(objects.map(({ metadata }) => metadata.namespace))).toEqual(new Set(["123"]));
  });

  test("gives a renamed cluster a job that the alerts select", () => {
    const { spec } = render(["fullnameOverride=db,monitoring.enabled=true"]).find("ServiceMonitor");
    const relabeling = { action: "replace", replacement: "db-balsa-peers", targetLabel: "job" };
    expect(spec.endpoints[0].relabelings).toContainEqual(relabeling);
  });

  test("listens on IPv6 with every port", () => {
    const { container, find } = render(["ipv6.enabled=true,etcd.enabled=true"]);
    const flags = readFlags(container.args.slice(1), FLAGS);
    const addresses = ["api", "peer", "etcd"].map((name) => flags.get(name));
    expect(addresses).toEqual(["[::]:8080", "[::]:9080", "[::]:2379"]);
    expect(new X509Certificate(atob(find("Secret").data["tls.crt"])).checkIP("::1")).toBe("::1");
  });

  test("has the names and labels of a chart from `helm create`", () => {
    run("helm", "create", join(folder, "balsa"));
    for (const version of ["1.2.3+build.4", `1.2.3-${"a".repeat(60)}`]) {
      const [actual, expected] = ["deploy/helm/balsa", join(folder, "balsa")].map((chart) => {
        run("helm", "package", chart, "--version", version, "--app-version=1.2", "-d", folder);
        const archive = join(folder, `balsa-${version}.tgz`);
        const long = `fullnameOverride=db,nameOverride=${"n".repeat(70)}`;
        return ["nameOverride=", "nameOverride=k", long].map((values) => {
          const text = run("helm", "template", "kv", archive, `--set=image.repository=b,${values}`);
          const { metadata, spec } = Bun.YAML.parse(text).find(({ kind }) => kind === "Service");
          return [metadata.name, metadata.labels, spec.selector];
        });
      });
      expect(actual).toEqual(expected);
    }
  });

  test("shortens long names, and keeps them distinct", () => {
    const longest = "n".repeat(52);
    const names = ["", "a", "b"].map(
      (end) => render([`fullnameOverride=${longest}${end}`]).find("StatefulSet").metadata.name,
    );
    expect(names[0]).toBe(longest);
    expect([...new Set(names)].map(({ length }) => length)).toEqual([52, 52, 52]);
    expect(() => run("helm", "template", "a.b", "deploy/helm/balsa")).toThrow("contain a dot");
  });

  const renderFile = (values: object) => {
    const file = join(folder, "values.json");
    writeFileSync(file, JSON.stringify(values));
    return render([], "--values", file);
  };

  test("renders numbers and booleans as text where Kubernetes needs text", () => {
    const given = { flag: true, date: 20260101, word: "no", unset: null };
    const texts = { flag: "true", date: "20260101", word: "no" };
    const { container, find } = renderFile({
      ...{ image: { tag: 20260101 }, backup: { to: "s3://b/p", keep: 1_000_000 } },
      ...{ podLabels: given, podAnnotations: given, nodeSelector: given },
      ...{ service: { annotations: given }, monitoring: { enabled: true, labels: given } },
      ...{ extraEnv: [{ name: "A", value: 1 }], tolerations: [{ key: "a", value: true }] },
      ...{ tls: { existingSecret: "123" }, auth: { existingSecret: "true" } },
    });
    const { metadata, spec } = find("StatefulSet").spec.template;
    expect(container.image).toBe("localhost/balsa:20260101");
    expect(container.args).toContain("--backup-keep=1000000");
    expect(container.env).toContainEqual({ name: "A", value: "1" });
    expect(spec.tolerations).toEqual([{ key: "a", value: "true" }]);
    expect(spec.volumes.map(({ secret }) => secret.secretName)).toEqual(["123", "true"]);
    for (const map of [metadata.annotations, spec.nodeSelector]) expect(map).toEqual(texts);
    expect(find("Service").metadata.annotations).toEqual(texts);
    expect(metadata.labels).toMatchObject(texts);
    expect(find("ServiceMonitor").metadata.labels).toMatchObject(texts);
  });

  test("issues the certificate for the IP addresses in extraHosts", () => {
    const { container, find } = renderFile({ extraHosts: ["10.0.0.1", "fd00::1", "kv.example"] });
    const certificate = new X509Certificate(atob(find("Secret").data["tls.crt"]));
    for (const address of ["10.0.0.1", "fd00::1"])
      expect(certificate.checkIP(address)).toBe(address);
    expect(certificate.checkHost("kv.example")).toBe("kv.example");
    const allowed = readFlags(container.args.slice(1), FLAGS).get("allowed-hosts");
    expect(allowed).toEndWith(".cluster.local,kv.example");
  });

  test("adds volumes, a service account, other names and the CA of an S3 server", () => {
    const [volume, mount] = [
      { name: "logs", emptyDir: {} },
      { name: "logs", mountPath: "/logs" },
    ];
    const { container, find } = renderFile({
      ...{ extraVolumes: [volume], extraVolumeMounts: [mount], backup: { caSecret: "s3-ca" } },
      ...{ nameOverride: "store", serviceAccount: { create: true } },
    });
    const { spec } = find("StatefulSet").spec.template;
    expect(spec.volumes).toContainEqual(volume);
    expect(container.volumeMounts).toContainEqual(mount);
    expect(spec.serviceAccountName).toBe("kv-store");
    expect(find("ServiceAccount").metadata.name).toBe("kv-store");
    const { mountPath } = container.volumeMounts.find(({ name }) => name === "backup-ca");
    expect(container.env).toContainEqual({
      name: "NODE_EXTRA_CA_CERTS",
      value: `${mountPath}/ca.crt`,
    });
    expect(render(["fullnameOverride=db"]).find("StatefulSet").spec.serviceName).toBe("db-peers");
  });

  test("renders without the values that --reuse-values omits after an earlier release", () => {
    const added = ["nameOverride", "fullnameOverride", "stopped", "recover", "serviceAccount"];
    const unset = [
      ...added,
      "admissionPolicy",
      "ipv6",
      "skipChecksInRevision",
      "extraVolumes",
      "extraVolumeMounts",
    ];
    const { find } = render(unset.map((name) => `${name}=null`));
    expect(find("StatefulSet")).toEqual(render([]).find("StatefulSet"));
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

test("the unit waits for a volume at its data directory", () => {
  const [unit, service] = readPage("deploy/systemd/balsa.service").split("[Service]");
  expect(unit.split("\n")).toContain(`RequiresMountsFor=${/BALSA_DATA=(.+)/.exec(service)?.[1]}`);
});

test("the unit restarts a node that could not start, without a limit", () => {
  const settings = readPage("deploy/systemd/balsa.service").match(/^(Restart|StartLimit).*/gm);
  expect(settings).toEqual([
    "StartLimitIntervalSec=0",
    "Restart=on-failure",
    "RestartSec=5",
    "RestartForceExitStatus=SIGHUP",
  ]);
});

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
