import { expect, test } from "bun:test";
import { projectRoot } from "../architecture/source";
import { runProgram } from "../support/run-program";

test("a failed request mentions the proxy, but not its password", async () => {
  using proxy = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: { data: (socket) => void socket.end() },
  });
  const program = `
    import { S3Client } from "./src/platform/s3-client";
    const options = { accessKeyId: "id", secretAccessKey: "key", endpoint: "http://s3.invalid" };
    const sent = new S3Client("backups", options).send({ method: "GET", key: "a" });
    console.log(await sent.catch((error) => error.message));`;
  const env = { http_proxy: `http://ann:secret@127.0.0.1:${proxy.port}` };
  const { stdout } = await runProgram([process.execPath, "-e", program], { cwd: projectRoot, env });
  expect(stdout).toContain(
    "the request to http://s3.invalid through the environment's proxy failed",
  );
  expect(stdout).not.toContain("secret");
});
