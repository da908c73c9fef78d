/** Runs `balsa playground`, and checks that a server has all files of the playground. */
import { expect } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "./deadline";
import { cleanEnvironment } from "./node-process";
import { freePort } from "./ports";

/** Loads the document at `url` and every file that it names, without credentials. */
export async function expectPlaygroundAt(url: string): Promise<void> {
  const page = await fetch(url);
  expect(page.status).toBe(200);
  const named = (await page.text()).matchAll(/"(\.\/playground\/[^"]+)"/g);
  const files = [...named].map(([, path = ""]) => new URL(path, url));
  expect(files.length).toBeGreaterThanOrEqual(3);
  for (const file of files) {
    const response = await fetch(file);
    expect(response.status).toBe(200);
    expect((await response.bytes()).length).toBeGreaterThan(100);
  }
}

/** Passes the printed URL to `scenario`, and then checks that SIGTERM stops the command. */
export async function withPlaygroundCommand(
  balsa: readonly string[],
  cwd: string,
  scenario: (url: string) => Promise<void>,
): Promise<void> {
  const child = Bun.spawn([...balsa, "playground", "--no-open", "--port", `${freePort()}`], {
    ...{ cwd, env: cleanEnvironment(), stdout: "pipe", stderr: "inherit" },
  });
  let output = "";
  const reading = (async () => {
    for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) output += text;
  })();
  try {
    const [url] = await eventually("the URL", EVENT_MS_MAX, () => /http:\S+(?=\n)/.exec(output));
    await scenario(url);
  } finally {
    child.kill("SIGTERM");
    await reading;
  }
  expect(await child.exited).toBe(0);
}
