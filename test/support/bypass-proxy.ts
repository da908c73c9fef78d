/**
 * Makes the tests reach their own servers directly. Bun's `fetch`, curl and Python send even
 * loopback requests to a proxy. The proxy itself stays set, because some tests install packages.
 */
const LOOPBACK = "localhost,127.0.0.1,127.0.0.0/8,::1,0.0.0.0";

const { env } = process;
const hasProxy = Object.keys(env).some((name) => /^(https?|all)_proxy$/i.test(name) && env[name]);
const excluded = env.no_proxy || env.NO_PROXY;
if (hasProxy && excluded !== "*") {
  env.no_proxy = excluded ? `${LOOPBACK},${excluded}` : LOOPBACK;
  // Tests of proxies override only the lower-case name.
  delete env.NO_PROXY;
}
