/** The manual's pipeline on real processes, with one step in both TypeScript and Python. */
import { expect, test } from "bun:test";
import { createClient } from "../../../../src/client";
import { codeBlockOf } from "../../../support/markdown";
import { hasPrograms } from "../../../support/requirements";
import { until } from "../../../support/until";
import { withCluster } from "../../harness/cluster";
import { environmentOf } from "../../harness/command";

const PYTHON_WORKER = [
  codeBlockOf("docs/applications/python.md", "python"),
  codeBlockOf("docs/applications/queues/pipelines.md", "python").replace('"60s"', '"5s"'),
  'convert_pages(lambda source: time.sleep(0.1) or source + ":py")',
].join("\n");
const COMMANDS = {
  ts: [process.execPath, `${import.meta.dir}/pipeline-worker.ts`],
  py: ["python3", "-c", PYTHON_WORKER],
};
const DOCUMENTS = Array.from({ length: 40 }, (_, document) =>
  Array.from({ length: 1 + (document % 12) }, (_, page) => `${document}.${page}`).join(" "),
);

test.skipIf(!hasPrograms({ python3: "python3" }))(
  "merges every document once through killed workers, a killed leader and a hung handler",
  () =>
    withCluster({}, async (cluster) => {
      const env = { ...environmentOf(cluster.nodes), no_proxy: "*" };
      const client = createClient({ endpoints: env.BALSA_ENDPOINTS.split(","), timeoutMs: 60_000 });
      const workers = new Map<string, Bun.Subprocess>();
      const restart = (kind: string) => {
        workers.get(kind)?.kill("SIGKILL");
        workers.set(kind, Bun.spawn(COMMANDS[kind], { env }));
      };
      const waitFor = (isDone: () => Promise<boolean>) =>
        until(
          () => {
            for (const [kind, { exitCode }] of workers) if (exitCode !== null) restart(kind);
            return isDone();
          },
          { intervalMs: 20 },
        );
      const merged = (count: number) =>
        waitFor(async () => (await client.count("documents/")) >= count);
      const splits = client.queue("queues/splits");
      try {
        await splits.add("first hang last", { id: "hung" });
        restart("ts");
        await merged(1);
        expect((await client.get("hangs")).value).toBe(2);

        restart("py");
        await splits.addMany(DOCUMENTS.map((value, at) => ({ id: `${1000 + at}`, value })));
        await merged(6);
        for (const kind of ["ts", "py"]) restart(kind);
        await merged(14);
        await (await cluster.leader()).kill();
        await merged(DOCUMENTS.length + 1);
        const steps = ["splits", "pages", "merges"];
        const unfinished = () =>
          Promise.all(steps.map((step) => client.count(`queues/${step}/jobs/`)));
        await waitFor(async () => (await unfinished()).every((count) => count === 0));

        const items = await Array.fromAsync(client.list<string>({ prefix: "documents/" }));
        const texts = items.map(({ value }) => value.replaceAll("\n", " ").replace(/:\w+/g, ""));
        expect(texts).toEqual([...DOCUMENTS, "first hang last"]);
        expect(items.filter(({ version }) => version !== 1)).toEqual([]);
        expect(items.some(({ value }) => /:py/.test(value) && /:ts/.test(value))).toBe(true);
        expect(await client.count("texts/")).toBe(0);
      } finally {
        for (const worker of workers.values()) worker.kill("SIGKILL");
      }
    }),
  240_000,
);
