/** Every dependency is declared, and the manual gives its purpose. */
import { importsOf } from "./imports";
import { type Source, type Violation, violationAt } from "./source";

export const DEPENDENCIES_PAGE = "docs/internals/dependencies.md";

/** The part of package.json that matters here. */
export interface Manifest {
  readonly dependencies: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly devDependencies: Readonly<Record<string, string>>;
}

/** `@scope/name/sub` → `@scope/name`; null for built-in modules. */
function packageOf(specifier: string): string | null {
  if (specifier === "bun" || /^(node|bun):/.test(specifier)) return null;
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

/** Each dependency needs a line in `DEPENDENCIES_PAGE`: "- `name`: why". */
export function undocumentedDependencies(manifest: Manifest, page: string): readonly Violation[] {
  const documented = new Set(
    [...page.matchAll(/^- `([^`]+)`: \S/gm)].map((match) => match[1] ?? ""),
  );
  const names = Object.keys({ ...manifest.dependencies, ...manifest.devDependencies });
  return names
    .filter((name) => !documented.has(name))
    .map((name) => ({
      path: DEPENDENCIES_PAGE,
      line: 1,
      message: `add a line "- \`${name}\`: why it is there"`,
    }));
}

/** What `src` imports must be there without the development dependencies. */
export function undeclaredImports(source: Source, manifest: Manifest): readonly Violation[] {
  if (!source.path.startsWith("src/")) return [];
  return importsOf(source).flatMap(({ node, specifier, target }) => {
    const name = target === null ? packageOf(specifier) : null;
    return name === null || name in { ...manifest.dependencies, ...manifest.peerDependencies }
      ? []
      : [violationAt(source, node, `${name} is not among the dependencies of package.json`)];
  });
}
