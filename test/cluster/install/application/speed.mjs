/** Prints the real time and the CPU time that the test kit takes. */
async function measure(name, work) {
  const [startedAt, cpu] = [performance.now(), process.cpuUsage()];
  const result = await work();
  const { system, user } = process.cpuUsage(cpu);
  const [realMs, cpuMs] = [performance.now() - startedAt, (user + system) / 1000].map(Math.round);
  console.log(`${name}: ${realMs} ms (${cpuMs} ms of CPU)`);
  return result;
}

const { startBalsa } = await measure("import", () => import("balsa/testing"));
for (const nodes of [1, 3]) {
  const balsa = await measure(`start, nodes: ${nodes}`, () => startBalsa({ nodes }));
  await measure("  first call", () => balsa.client.set("a", 1, { ttlMs: 1_800_000 }));
  await measure("  virtual hour", () => balsa.advance(3_600_000));
  await balsa.client.queue("jobs").work(() => {});
  await measure("  virtual hour with a worker", () => balsa.advance(3_600_000));
  await balsa.close();
}
