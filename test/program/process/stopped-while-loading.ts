/** A preload script that sends SIGTERM while the node program is loading. */
Bun.plugin({
  name: "stop while loading",
  setup(build) {
    build.onLoad({ filter: /\/src\/program\/node\/node-program\.ts$/ }, () => {
      process.kill(process.pid, "SIGTERM");
      // Never resolves, so only the signal can end the process.
      return new Promise(() => {});
    });
  },
});
