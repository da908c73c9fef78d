import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createSocket, socketPath } from "../../../src/program/dev/control-socket";
import { callSupervisor } from "../../../src/program/dev/protocol";

const data = mkdtempSync(join(tmpdir(), "balsa socket "));
const path = socketPath(data, 1);
const readState = () => callSupervisor(data, 1, { kind: "state" });
afterAll(() => rmSync(data, { recursive: true }));

test.each([true, false])("reaches the supervisor (folder holds sockets: %p)", async (canBind) => {
  using servers = new DisposableStack();
  let bound = "";
  const remove = createSocket(path, (unix) => {
    if (unix === path && !canBind) throw new Error("ENOTSUP");
    servers.use(Bun.serve({ unix, fetch: () => Response.json({ founder: 1 }) }));
    bound = unix;
  });
  expect(await readState()).toEqual({ founder: 1 });
  remove();
  expect(await readState()).toBeNull();
  expect(readdirSync(data)).toEqual([]);
  expect(existsSync(dirname(bound))).toBe(canBind);
});

test("throws and leaves no folder if the temporary socket fails too", () => {
  let folder = data;
  const listen = (unix: string): void => {
    folder = dirname(unix);
    throw new Error("EMFILE");
  };
  expect(() => createSocket(path, listen)).toThrow("EMFILE");
  expect(existsSync(folder)).toBe(false);
});

test("ignores the empty or stale file of a killed supervisor", async () => {
  for (const text of ["", join(data, "deleted.sock")]) {
    writeFileSync(path, text);
    expect(await readState()).toBeNull();
    rmSync(path);
  }
});
