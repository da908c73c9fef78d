/**
 * Builds a release, and installs its packages and a Git URL with npm, pnpm and Bun, outside the
 * checkout. The Git URL names the last commit, without uncommitted changes.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import packageJson from "../../../package.json";
import { DRIVERS } from "../../../scripts/client-package";
import { NOTICES_FILE } from "../../../src/program/pages/license-notices";
import { VERSION } from "../../../src/program/process/version";
import { projectRoot } from "../../architecture/source";
import { noticedNames } from "../../support/notices";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";
import { environment, run } from "./without-bun";

const TOOLS = ["npm@12.2.3", "pnpm@12.30.1", "publint@0.3.25", "@arethetypeswrong/cli@0.18.5"];

const folder = mkdtempSync(join(tmpdir(), "balsa-release-"));
const tool = (name: string): string => join(folder, "tools/node_modules/.bin", name);
const release = join(projectRoot, "dist/release");
const { version } = packageJson;
const full = join(release, `balsa-${version}.tgz`);
const client = join(release, `balsa-client-${version}.tgz`);
const binary = join(release, `balsa-${version}-${process.platform}-${process.arch}`);
const binaryNotices = [`${binary}.NOTICES.txt`, `${binary}-native.NOTICES.txt`];
const gitUrl = `git+file://${projectRoot}`;

const npm = ["npm", "install", "--no-audit"];
const npm12 = [tool("npm"), "install", "--no-audit"];
const pnpm = [tool("pnpm"), "add"];
const bun = [process.execPath, "add"];

function createApplication(name: string): string {
  const app = join(folder, name.replaceAll(/\W+/g, "-"));
  mkdirSync(app);
  writeFileSync(join(app, "package.json"), '{"type":"module"}');
  return app;
}

/** Returns the message of a command that must fail. */
const failure = (running: Promise<string>): Promise<string> =>
  running.then((output) => Promise.reject(new Error(`it succeeded:\n${output}`)), String);

beforeAll(async () => {
  await run(projectRoot, process.execPath, "scripts/build-release.ts");
  await run(createApplication("tools"), ...npm, ...TOOLS);
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Runs `work` with the address of a node that the command `balsa` serves. */
async function withNode(
  app: string,
  balsa: string,
  work: (api: string) => Promise<void>,
): Promise<void> {
  const api = `127.0.0.1:${freePort()}`;
  const node = Bun.spawn([balsa, "serve", "--api", api, "--peer", `127.0.0.1:${freePort()}`], {
    ...{ cwd: app, env: environment, stderr: "ignore" },
  });
  try {
    await eventually("a node that is ready", EVENT_MS_MAX, async () =>
      (await fetch(`http://${api}/readyz`)).ok ? true : null,
    );
    await work(api);
  } finally {
    node.kill();
    await node.exited;
  }
}

/** Compiles strictly, also the package's declarations, and writes JavaScript beside each file. */
async function compile(
  app: string,
  files: Readonly<Record<string, string>>,
  ...flags: string[]
): Promise<void> {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(app, name), text);
  const options = ["--strict", "--module", "nodenext", "--target", "es2022", ...flags];
  await run(app, join(projectRoot, "node_modules/.bin/tsc"), ...options, ...Object.keys(files));
}

/** Compiles a program, and runs it with `import` and `require` on Node, and on Bun. */
async function expectClientWorks(app: string, name: string, api: string): Promise<void> {
  const program = `
    import { createClient } from "${name}";
    const client = createClient({ endpoints: ["${api}"] });
    // @ts-expect-error A key is not a number.
    () => client.get(1);
    client.increment("runs").then(async () => console.log((await client.get("runs"))?.value));`;
  await compile(app, { "app.mts": program, "app.cts": program });
  expect(await run(app, "node", "app.mjs")).toBe("1\n");
  expect(await run(app, "node", "app.cjs")).toBe("2\n");
  expect(await run(app, process.execPath, "app.mts")).toBe("3\n");
}

describe("the release", () => {
  test("has both packages, both binaries and their checksums", async () => {
    const files = [binary, `${binary}-native`, ...binaryNotices, full, client];
    const sums = join(release, "SHA256SUMS");
    const found = readdirSync(release).map((name) => join(release, name));
    expect(found.toSorted()).toEqual([sums, ...files].toSorted());
    const checked = await run(release, "shasum", "--algorithm", "256", "--check", sums);
    expect(checked.match(/: OK$/gm)).toHaveLength(files.length);
    expect(await run(folder, binary, "--version")).toStartWith(VERSION);
    expect(await run(folder, `${binary}-native`, "--version")).toEndWith(" (native)\n");
  });

  test("has the license notices of what each file and the image contain", async () => {
    const packed = (file: string, path: string) =>
      run(folder, "tar", "-xOf", file, `package/${path}`);
    expect(noticedNames(await packed(client, NOTICES_FILE))).toEqual([
      "@noble/hashes",
      "eventsource-parser",
    ]);
    const libraries = ["commander", "elkjs", "elysia", "memoirist", "swagger-ui-dist", "uplot"];
    const names = noticedNames(await packed(full, `dist/${NOTICES_FILE}`));
    expect(names).toEqual(expect.arrayContaining(libraries));
    const texts = binaryNotices.map((path) => readFileSync(path, "utf8"));
    for (const text of texts) {
      expect(noticedNames(text)).toEqual(expect.arrayContaining([...libraries, "Bun"]));
    }
    if (process.platform !== "linux") return;
    const rootfs = (await run(projectRoot, process.execPath, "scripts/build-rootfs.ts")).trim();
    const ofImage = readFileSync(join(rootfs, "system/usr/share/doc/balsa", NOTICES_FILE), "utf8");
    expect(ofImage).toStartWith(`${texts[0]}\n===== The C library =====`);
  });

  test.each([
    ["balsa", full],
    ["@balsa/client", client],
  ])("%s is ready to publish", async (name, file) => {
    const manifest = JSON.parse(await run(folder, "tar", "-xOf", file, "package/package.json"));
    expect(manifest).toMatchObject({ name, version, license: "MIT" });
    expect(manifest).not.toHaveProperty("private");
    expect(await run(folder, "tar", "-xOf", file, "package/CHANGELOG.md")).toContain(version);
    await run(folder, tool("publint"), "run", file, "--strict");
    await run(folder, tool("attw"), file);
  });
});

describe.each([
  ["npm", npm],
  ["npm 12", npm12],
  ["pnpm", pnpm],
  ["Bun", bun],
])("@balsa/client with %s", (manager, add) => {
  test("installs nothing else, type-checks and runs", async () => {
    const app = createApplication(`client ${manager}`);
    await run(app, ...add, client);
    const installed = readdirSync(join(app, "node_modules")).filter((name) => name[0] !== ".");
    expect(installed).toEqual(["@balsa"]);
    await withNode(app, binary, (api) => expectClientWorks(app, "@balsa/client", api));
  });
});

/**
 * The commands of the manual, and the advice that the package managers print. `package.test.ts`
 * installs a Git URL with npm.
 */
const INSTALLATIONS: Readonly<Record<string, (app: string) => Promise<unknown>>> = {
  "the packed file with npm": (app) => run(app, ...npm, full),
  "the packed file with npm 12": (app) => run(app, ...npm12, full),
  "the packed file with pnpm": (app) => run(app, ...pnpm, "--allow-build=msgpackr-extract", full),
  "the packed file with pnpm, without scripts": (app) =>
    run(app, ...pnpm, "--ignore-scripts", full),
  "the packed file with Bun": (app) => run(app, ...bun, full),
  "a Git URL with npm 12": async (app) => {
    expect(await failure(run(app, ...npm12, gitUrl))).toContain("EALLOWGIT");
    await run(app, tool("npm"), "config", "set", "allow-git=root", "--location=project");
    await run(app, ...npm12, gitUrl);
  },
  "a Git URL with pnpm": async (app) => {
    const advice = await failure(run(app, ...pnpm, gitUrl));
    const [allowed] = /"balsa@git\S+": true/.exec(advice) ?? [advice];
    const builds = [allowed, "msgpackr-extract: true"];
    writeFileSync(join(app, "pnpm-workspace.yaml"), `allowBuilds:\n  ${builds.join("\n  ")}\n`);
    await run(app, ...pnpm, gitUrl);
  },
  "a Git URL with Bun": async (app) => {
    expect(await run(app, ...bun, gitUrl)).toContain("bun pm untrusted");
    await run(app, process.execPath, "pm", "trust", "balsa");
  },
};

test.each(Object.entries(INSTALLATIONS))(
  "balsa from %s type-checks, and runs the client, the command line and a node",
  async (name, install) => {
    const app = createApplication(name);
    await install(app);
    expect(readdirSync(join(app, "node_modules/.bin"))).not.toContain("bun");
    const balsa = join(app, "node_modules/.bin/balsa");
    // Without this file, only the bundle can run.
    rmSync(join(app, "node_modules/balsa/src/program/start.ts"));
    expect(await run(app, balsa, "--version")).toStartWith(`${version}+`);
    await withNode(app, balsa, async (api) => {
      await expectClientWorks(app, "balsa", api);
      expect(await run(app, balsa, "--endpoints", api, "get", "runs")).toBe("3");
      // The node finds these files in its dependencies, which each manager arranges differently.
      for (const path of ["/", "/openapi/bundle.js"]) {
        expect((await fetch(`http://${api}${path}`)).status).toBe(200);
      }
    });
    rmSync(app, { recursive: true });
  },
);

test("a clone with core.autocrlf builds and runs without development dependencies", async () => {
  const clone = join(folder, "clone");
  await run(folder, "git", "clone", "--config", "core.autocrlf=true", projectRoot, clone);
  await run(clone, ...npm, "--omit=dev");
  expect(readdirSync(join(clone, "dist/client"))).toContain("index.js");
  expect(await run(clone, "npx", "balsa", "--version")).toStartWith(`${version}+`);
});

test("balsa keeps its runtime when the application removes the same version of Bun", async () => {
  const app = createApplication("own Bun");
  await run(app, ...npm, full, `bun@${packageJson.devDependencies.bun}`);
  await run(app, "npm", "uninstall", "--no-audit", "bun");
  expect(await run(app, "npx", "balsa", "--version")).toStartWith(`${version}+`);
});

test("balsa finds its runtime after pnpm has run the install script of bun", async () => {
  const app = createApplication("own Bun with pnpm");
  const dependencies = { bun: packageJson.devDependencies.bun };
  writeFileSync(join(app, "package.json"), JSON.stringify({ dependencies }));
  await run(app, ...pnpm, "--allow-build=bun", "--allow-build=msgpackr-extract", full);
  expect(await run(app, join(app, "node_modules/.bin/balsa"), "--version")).toStartWith(version);
});

test("without optional dependencies, balsa prints advice that works", async () => {
  const app = createApplication("no runtime");
  const balsa = join(app, "node_modules/.bin/balsa");
  await run(app, ...npm, "--ignore-scripts", "--omit=optional", full);
  expect(await failure(run(app, balsa, "--version"))).toContain("with optional dependencies");
  rmSync(join(app, "node_modules"), { recursive: true });
  await run(app, ...npm, "--ignore-scripts");
  expect(await run(app, balsa, "--version")).toStartWith(VERSION);
});

test.each(["4.5.4", "6.2.0"])("both packages install beside Keyv %s", async (keyv) => {
  const app = createApplication(`keyv ${keyv}`);
  await run(app, ...npm, "--package-lock-only", `keyv@${keyv}`, full, client);
  expect(readFileSync(join(app, "package-lock.json"), "utf8")).toContain("node_modules/balsa");
});

describe("an application with both packages", () => {
  let app = "";
  beforeAll(async () => {
    app = createApplication("both");
    const peers = Object.entries(packageJson.devDependencies)
      .filter(([name]) => DRIVERS.includes(name))
      .map((entry) => entry.join("@"));
    await run(app, ...npm, "--ignore-scripts", client, full, ...peers);
  });

  test("passes the client of balsa/testing to code that uses @balsa/client", async () => {
    const program = `
      import { type Client, isClientError, JsonText } from "@balsa/client";
      import { startBalsa } from "balsa/testing";
      const balsa = await startBalsa();
      const client: Client = balsa.client;
      await client.set("a", 1, { ifRevision: 99 }).catch((error: unknown) => {
        console.log(isClientError(error, "precondition_failed"));
      });
      await client.set("b", new JsonText("[1]"));
      console.log((await client.get("b"))?.value);
      await balsa[Symbol.asyncDispose]();`;
    await compile(app, { "kit.mts": program });
    expect(await run(app, "node", "kit.mjs")).toBe("true\n[ 1 ]\n");
  });

  test.each(DRIVERS)("both export the %s driver", async (name) => {
    const script = `
      const names = (exported) => Object.keys(exported).sort().join();
      for (const path of ["balsa/${name}", "@balsa/client/${name}"]) {
        console.log(names(require(path)));
        import(path).then((exported) => console.log(names(exported)));
      }`;
    const lines = (await run(app, "node", "-e", script)).trim().split("\n");
    expect(lines).toEqual(Array(4).fill(lines[0]));
    expect(lines[0]).toContain("default");
  });

  test("runs balsa/simulation on Node", async () => {
    const program = `
      import { simulate } from "balsa/simulation";
      const sim = simulate({ seed: 1, nodes: 1 });
      sim.leader();
      sim.set("a", "b").wait();
      // @ts-expect-error The count is a number.
      () => simulate({ seed: 1, nodes: "1" });
      console.log(JSON.stringify(sim.get("a").wait()?.value));`;
    // The declarations of the server's dependencies do not pass this check.
    await compile(app, { "simulation.mts": program }, "--skipLibCheck");
    expect(await run(app, "node", "simulation.mjs")).toBe('{"kind":"text","text":"b"}\n');
  });
});
