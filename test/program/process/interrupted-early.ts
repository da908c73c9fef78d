/** A preload script that sends SIGINT as soon as the program listens for it. */
process.on("newListener", (name) => {
  if (name === "SIGINT") queueMicrotask(() => process.kill(process.pid, "SIGINT"));
});
