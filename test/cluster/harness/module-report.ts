/** Preloaded into a node. On SIGUSR2, it prints the loaded modules and the bundled files. */
const bundled: string[] = [];
const { build } = Bun;
Object.assign(Bun, {
  build: (config: Bun.BuildConfig) => {
    bundled.push(...config.entrypoints);
    return build(config);
  },
});
process.on("SIGUSR2", () => {
  const loaded = Object.keys(require.cache).filter((path) => !path.includes("/node_modules/"));
  console.error(`module report ${JSON.stringify({ bundled, loaded })}`);
});
