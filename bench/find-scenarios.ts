/** Discovers the scenarios in `scenarios/`. */
import { join } from "node:path";
import type { Scenario } from "./scenario";

/** Returns the scenarios in order. Throws if a file exports none or two share a name. */
export async function findScenarios(): Promise<readonly Scenario[]> {
  const folder = join(import.meta.dir, "scenarios");
  const paths = [...new Bun.Glob("*.ts").scanSync({ cwd: folder })];
  const scenarios = await Promise.all(
    paths.map(async (path) => {
      const module: { readonly default?: Scenario } = await import(join(folder, path));
      if (module.default === undefined) throw new Error(`${path} has no default export`);
      return module.default;
    }),
  );
  const names = new Set(scenarios.map(({ name }) => name));
  if (names.size < scenarios.length) throw new Error("two scenarios have the same name");
  return scenarios.sort((left, right) => left.order - right.order);
}
