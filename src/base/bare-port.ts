/**
 * Expands a bare port to its address on the loopback interface, after an optional `http(s)://`.
 * Other text is returned unchanged. A URL parser would read `8081` as the IPv4 address 0.0.31.145.
 */
export const expandBarePort = (text: string): string =>
  text.replace(/^(https?:\/\/)?(?=\d+\/?$)/i, (scheme) => `${scheme}127.0.0.1:`);

/** Like `expandBarePort`, for a setting that takes a URL. The scheme of a bare port is `http`. */
export const expandBarePortUrl = (text: string): string =>
  expandBarePort(/^\d+$/.test(text) ? `http://${text}` : text);
