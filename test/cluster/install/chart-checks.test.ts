/**
 * The chart's refusals, on a real API server. No controller runs, so the tests write the status of
 * the StatefulSet themselves. `npm run test:kubernetes` repeats some of them with pods.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { $ } from "bun";
import { projectRoot } from "../../architecture/source";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { Kubernetes } from "../etcd/kubernetes";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";

const PROGRAMS = {
  helm: "kubernetes-helm",
  kubectl: "kubernetes-client",
  "kube-apiserver": "kubernetes-server",
};
const CHART = "balsa deploy/helm/balsa --set image.repository=balsa,tls.enabled=false";
const POLICY = "--set admissionPolicy.enabled=true";

describe.skipIf(!hasPrograms(PROGRAMS, "conda-forge"))("the chart's checks", () => {
  let folder: string;
  let store: Bun.Subprocess;
  let api: Kubernetes;

  async function shell(script: string): Promise<string> {
    const environment = { ...process.env, HOME: folder, KUBECONFIG: api.kubeconfig };
    const command = $`bash -o pipefail -c ${script}`.cwd(projectRoot).env(environment);
    const { exitCode, stderr, stdout } = await command.quiet().nothrow();
    if (exitCode !== 0) throw new Error(`${stderr}`);
    return stdout.toString();
  }

  /** Applies the StatefulSet as Argo CD does. */
  const apply = (values: string, flags = "") => {
    const render = `helm template ${CHART},${values} -s templates/statefulset.yaml`;
    return shell(`${render} | kubectl apply ${flags} -f -`);
  };
  const rehearse = (values: string) => apply(values, "--dry-run=server");
  const setStatus = (readyReplicas: number, currentReplicas: number, updateRevision = "1") => {
    const counts = { replicas: 7, readyReplicas, currentReplicas };
    const patch = JSON.stringify({ status: { ...counts, currentRevision: "1", updateRevision } });
    return api.kubectl(`patch statefulset balsa --subresource=status --type=merge -p ${patch}`);
  };

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "balsa-chart-"));
    const [etcd, http, peer] = [0, 1, 2].map(() => `127.0.0.1:${freePort()}`);
    const flags = ["--data", join(folder, "data"), "--etcd", etcd, "--api", http, "--peer", peer];
    store = Bun.spawn([process.execPath, "src/balsa.ts", "serve", ...flags], {
      cwd: projectRoot,
      stdio: ["ignore", "ignore", "ignore"],
    });
    api = new Kubernetes([`http://${etcd}`]);
    await api.start();
    await shell(`helm install ${CHART} ${POLICY}`);
    await eventually("the policy to take effect", EVENT_MS_MAX, () =>
      rehearse("replicas=1").then(
        () => null,
        () => true,
      ),
    );
  });

  afterAll(async () => {
    await api?.dispose();
    store?.kill("SIGKILL");
    await store?.exited;
    rmSync(folder, { recursive: true });
  });

  test("refuse to overwrite a Secret that the operator has replaced", async () => {
    await api.kubectl("delete secret balsa-auth");
    await api.kubectl("create secret generic balsa-auth --from-literal=admin-password=mine");
    const rendered = `helm template ${CHART} -s templates/secrets.yaml | kubectl apply -f -`;
    await expect(shell(rendered)).rejects.toThrow("must not overwrite");
    await expect(shell("helm rollback balsa 1")).rejects.toThrow(/must not overwrite|conflict/);
    const read = "get secret balsa-auth -o jsonpath={.data.admin-password}";
    expect(atob(await api.kubectl(read))).toBe("mine");
    await api.kubectl(`patch secret balsa-auth -p {"stringData":{"admin-password":"next"}}`);
  });

  describe("of the StatefulSet", () => {
    beforeEach(() => api.kubectl("delete statefulset balsa"));

    test("refuse unsafe sizes from rendered manifests and kubectl", async () => {
      await apply("replicas=7");
      await expect(rehearse("replicas=4")).rejects.toThrow("scaling from 7 to 4");
      await apply("replicas=5");
      await apply("replicas=3");
      await expect(rehearse("replicas=2")).rejects.toThrow("scaling from 3 to 2");
      await expect(rehearse("replicas=1,stopped=true")).rejects.toThrow("scaling from 3 to 1");
      const patch = `patch statefulset balsa -p {"spec":{"replicas":1}}`;
      for (const command of ["scale statefulset balsa --replicas=1", patch]) {
        await expect(api.kubectl(command)).rejects.toThrow("without changing the list of peers");
      }
      for (const count of [0, 3]) await api.kubectl(`scale statefulset balsa --replicas=${count}`);
    });

    test("refuse to scale a stopped cluster down", async () => {
      await apply("replicas=5,stopped=true");
      await expect(rehearse("replicas=3")).rejects.toThrow("scaling from 5 to 3");
      const upgrade = (replicas: number) =>
        shell(`helm upgrade ${CHART},replicas=${replicas} --dry-run=server`);
      await expect(upgrade(3)).rejects.toThrow("scaling down a stopped cluster");
      await expect(upgrade(1)).rejects.toThrow("scaling down to 1");
      await rehearse("replicas=5");
    });

    test("refuse a restart beside an unready pod, unless it repairs a rollout", async () => {
      await apply("replicas=3");
      await setStatus(2, 3);
      await expect(rehearse("image.tag=2")).rejects.toThrow("only 2 of 3 pods are ready");
      await expect(api.kubectl("rollout restart statefulset/balsa")).rejects.toThrow("only 2 of 3");
      for (const harmless of ["replicas=3", "stopped=true,image.tag=2"]) await rehearse(harmless);
      // The second pod of a rollout has failed, and the next rollout would restart the first.
      await setStatus(2, 1, "2");
      await expect(rehearse("image.tag=2")).rejects.toThrow("only 2 of 3");
      await setStatus(2, 2, "2");
      await rehearse("image.tag=2");
      for (const ready of [0, 3]) {
        await setStatus(ready, 3);
        await rehearse("image.tag=2");
      }
    });

    test("permit one change after the command in the error", async () => {
      await apply("replicas=3");
      const refusal = await rehearse("replicas=2").catch(String);
      const [command] = refusal.match(/kubectl -n default annotate .*=\d+/) ?? ["false"];
      await shell(command);
      await apply("replicas=2");
      await expect(rehearse("replicas=1")).rejects.toThrow("scaling from 2 to 1");
    });
  });
});
