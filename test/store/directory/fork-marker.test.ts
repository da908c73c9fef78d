import { expect, test } from "bun:test";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import {
  createForkMarker,
  FORK_FILE,
  removeForkMarker,
} from "../../../src/store/directory/fork-marker";
import { FakeClock } from "../../support/fake-clock";

test("the creation and the removal of the fork marker survive a power loss", () => {
  const disk = new SimulatedDisk();
  const files = disk.mount(new FakeClock());
  createForkMarker(files);
  expect(disk.durableCopy().list()).toEqual([FORK_FILE]);
  removeForkMarker(files);
  expect(disk.durableCopy().list()).toEqual([]);
});
