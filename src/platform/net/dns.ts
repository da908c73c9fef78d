/**
 * Name resolution without Bun's cache. Bun keeps a name's addresses for 30 s, so it would keep
 * dialling the old address of a node that has returned with a new one.
 */
import { ptr } from "bun:ffi";
import { cLibrary } from "../libc";

/**
 * Makes `fetch` resolve names for each new connection. Call it before the process's first
 * request. Bun reads the flag from the C environment, which `process.env` does not write to.
 */
export function disableDnsCache(): void {
  const name = Buffer.from("BUN_FEATURE_FLAG_DISABLE_DNS_CACHE\0");
  const value = Buffer.from("1\0");
  cLibrary()?.setenv(ptr(name), ptr(value), 0);
}
