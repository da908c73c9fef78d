import { expect, test } from "bun:test";
import { explainSetAside } from "../../src/observe/set-aside-files";
import { SimulatedDisk } from "../../src/simulation/disk/disk";
import { replaceFile } from "../../src/store/directory/data-files";
import { FakeClock } from "../support/fake-clock";

test("why shows the space of set-aside files for as long as they exist", () => {
  const files = new SimulatedDisk().mount(new FakeClock());
  const unused = ["kept-replaced-7-log", "original-log", "removed-log", "snapshot-1.damaged"];
  for (const name of ["log-1.balsa", ...unused]) replaceFile(files, name, [new Uint8Array(512)]);
  const [check] = explainSetAside(files);
  expect(check).toMatchObject({ ok: true, numbers: { files: 4, bytes: 2048 } });
  expect(check.says).toStartWith(
    "2 KiB in 4 files are set aside (kept-*, original-*, removed-* and *.damaged)",
  );
  for (const name of unused) files.remove(name);
  expect(explainSetAside(files)).toEqual([]);
});
