/** License notices for the parts of a binary and an image that no bundler reports. */
import { existsSync, readFileSync } from "node:fs";
import { noticeSection } from "../src/program/pages/license-notices";

/** Returns the path of the notices that accompany a binary. */
export const noticesOfBinary = (binary: string): string => `${binary}.NOTICES.txt`;

/** Bun's packages have no license file. */
export const BUN_NOTICE = noticeSection(`Bun ${Bun.version}`, [
  "License: MIT\nSource code: https://github.com/oven-sh/bun",
  "The binary contains the Bun runtime, which includes JavaScriptCore (LGPL-2) and other\n" +
    "libraries. Bun lists their licenses, and explains how to relink JavaScriptCore, in\n" +
    `https://github.com/oven-sh/bun/blob/bun-v${Bun.version}/LICENSE.md`,
]);

/** Where the families of Debian and Fedora keep the license of glibc. */
const C_LIBRARY_LICENSES = [
  "/usr/share/doc/libc6/copyright",
  "/usr/share/common-licenses/LGPL-2.1",
  "/usr/share/licenses/glibc/COPYING.LIB",
  "/usr/share/licenses/glibc/LICENSES",
];

/** Returns the notice for libraries that were copied from this machine. */
export function systemLibrariesNotice(libraries: readonly string[]): string {
  const licenses = C_LIBRARY_LICENSES.filter((path) => existsSync(path));
  if (licenses.length === 0)
    console.warn("the C library's license was not found; add it to the image");
  return noticeSection("The C library", [
    `These files are unchanged copies from the build machine:\n${libraries.join("\n")}`,
    ...licenses.map((path) => readFileSync(path, "utf8")),
  ]);
}
