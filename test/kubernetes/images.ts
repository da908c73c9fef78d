/** Builds the images that the kubelet needs, without a registry and outside the machine's store. */
import { cpSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { $ } from "bun";
import { LEVEL_MIN } from "../../src/model/levels";
import { projectRoot } from "../architecture/source";
import { checkOutVersion } from "../cluster/harness/earlier-version";
import { EXECUTABLE, kindOf } from "../cluster/harness/executable";
import { PREVIOUS_RELEASE } from "../released/releases";

export const IMAGE_REPOSITORY = "localhost/balsa";
export const PAUSE_IMAGE = "localhost/pause:1";
export const ARCHIVES = ["balsa.tar", "released.tar", "pause.tar"] as const;
/** The last release, its highest level, and where its chart is copied to. */
export const RELEASE = PREVIOUS_RELEASE;
export const RELEASED_LEVEL = LEVEL_MIN;
export const RELEASED_CHART = "released-chart";

const PAUSE_CONTAINERFILE = `FROM scratch
COPY bin /bin
ENV PATH=/bin
ENTRYPOINT ["/bin/sleep", "2147483647"]
`;
/** With these, the pause image also stands in for the manual's `busybox`. */
const PAUSE_PROGRAMS = ["cat", "dd", "ls", "sh", "sha256sum", "sleep"];

/** Writes `ARCHIVES` and `RELEASED_CHART` to `folder`. */
export async function buildImages(folder: string): Promise<void> {
  const store = ["--root", join(folder, "images"), "--runroot", join(folder, "images-run")];
  const build = async (file: string, context: string, image: string, archive: string) => {
    const buildah = ["buildah", ...store, "--storage-driver", "vfs"];
    const flags = ["--isolation", "chroot", "--pull-never", "-f", file, "-t", image];
    await $`${buildah} build ${flags} ${context}`.quiet();
    await $`${buildah} push ${image} docker-archive:${join(folder, archive)}:${image}`.quiet();
  };
  const buildBalsa = async (root: string, archive: string, tag?: string) => {
    const flags = root === projectRoot && kindOf(EXECUTABLE) === "native" ? ["--native"] : [];
    await $`${join(root, "scripts/bun.sh")} scripts/build-rootfs.ts ${flags}`.cwd(root).quiet();
    const chart = await Bun.file(join(root, "deploy/helm/balsa/Chart.yaml")).text();
    const { appVersion } = Bun.YAML.parse(chart) as { appVersion: string };
    const [file, rootfs] = [join(root, "deploy/Containerfile"), join(root, "dist/rootfs")];
    await build(file, rootfs, `${IMAGE_REPOSITORY}:${tag ?? appVersion}`, archive);
  };
  await buildBalsa(projectRoot, ARCHIVES[0]);
  const released = checkOutVersion(RELEASE);
  try {
    // Between releases, both charts have the same version.
    await buildBalsa(released, ARCHIVES[1], RELEASE);
    cpSync(join(released, "deploy/helm/balsa"), join(folder, RELEASED_CHART), { recursive: true });
  } finally {
    rmSync(released, { recursive: true });
  }
  const pause = join(folder, "pause/Containerfile");
  const bin = join(dirname(pause), "bin");
  await $`mkdir -p ${bin} && cp ${Bun.which("busybox")} ${bin}`;
  for (const name of PAUSE_PROGRAMS) symlinkSync("busybox", join(bin, name));
  writeFileSync(pause, PAUSE_CONTAINERFILE);
  await build(pause, dirname(pause), PAUSE_IMAGE, ARCHIVES[2]);
}
