/** Runs the `balsa` command and captures its output and exit code. */
import { projectRoot } from "../../architecture/source";
import { balsaCommand, type NodeProcess } from "./node-process";

export interface CommandOutput {
  readonly code: number;
  readonly out: string;
  readonly bytes: Uint8Array;
  readonly err: string;
}

/** Returns the environment that points the command at these nodes. */
export const environmentOf = (nodes: readonly NodeProcess[]) => ({
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^BALSA_/.test(name))),
  BALSA_ENDPOINTS: nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`).join(","),
});

/** Starts the command without waiting for it. */
export const spawnBalsa = (
  nodes: readonly NodeProcess[],
  args: readonly string[],
  stdin: Uint8Array | "ignore" = "ignore",
  variables: Readonly<Record<string, string>> = {},
) =>
  Bun.spawn([...balsaCommand(), ...args], {
    cwd: projectRoot,
    env: { ...environmentOf(nodes), ...variables },
    stdin,
    stdout: "pipe",
    stderr: "pipe",
  });

/** Runs the command and waits for it to exit. */
export async function balsa(
  nodes: readonly NodeProcess[],
  args: readonly string[],
  stdin?: Uint8Array,
  variables?: Readonly<Record<string, string>>,
): Promise<CommandOutput> {
  const child = spawnBalsa(nodes, args, stdin, variables);
  const [bytes, err, code] = await Promise.all([
    new Response(child.stdout).bytes(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  return { code, bytes, out: new TextDecoder().decode(bytes), err };
}
