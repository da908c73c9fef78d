/** Builds the images that the kubelet needs, without a registry and outside the machine's store. */
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { $ } from "bun";
import { projectRoot } from "../architecture/source";

export const IMAGE_REPOSITORY = "localhost/balsa";
export const PAUSE_IMAGE = "localhost/pause:1";
export const ARCHIVES = ["balsa.tar", "pause.tar"] as const;

const PAUSE_CONTAINERFILE = `FROM scratch
COPY busybox /busybox
ENTRYPOINT ["/busybox", "sleep", "2147483647"]
`;

/** Writes `ARCHIVES` to `folder`. */
export async function buildImages(folder: string): Promise<void> {
  const store = ["--root", join(folder, "images"), "--runroot", join(folder, "images-run")];
  const build = async (file: string, context: string, image: string, archive: string) => {
    const buildah = ["buildah", ...store, "--storage-driver", "vfs"];
    const flags = ["--isolation", "chroot", "--pull-never", "-f", file, "-t", image];
    await $`${buildah} build ${flags} ${context}`.quiet();
    await $`${buildah} push ${image} docker-archive:${join(folder, archive)}:${image}`.quiet();
  };
  await $`${process.execPath} scripts/build-rootfs.ts`.cwd(projectRoot).quiet();
  const chart = await Bun.file(join(projectRoot, "deploy/helm/balsa/Chart.yaml")).text();
  const { appVersion } = Bun.YAML.parse(chart) as { appVersion: string };
  const [file, rootfs] = [
    join(projectRoot, "deploy/Containerfile"),
    join(projectRoot, "dist/rootfs"),
  ];
  await build(file, rootfs, `${IMAGE_REPOSITORY}:${appVersion}`, ARCHIVES[0]);
  const pause = join(folder, "pause/Containerfile");
  await $`mkdir ${dirname(pause)} && cp ${Bun.which("busybox")} ${dirname(pause)}`;
  writeFileSync(pause, PAUSE_CONTAINERFILE);
  await build(pause, dirname(pause), PAUSE_IMAGE, ARCHIVES[1]);
}
