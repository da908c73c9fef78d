/** Preloaded into the hosts' programs, so that none of them can contact another machine. */
const { Socket } = require("node:net");

const { connect } = Socket.prototype;
Socket.prototype.connect = function (...args) {
  const [first, second] = args.flat();
  const host = typeof first === "object" ? first.host : second;
  if (typeof host === "string" && !["127.0.0.1", "::1", "localhost"].includes(host)) {
    throw new Error(`the tests allow no connection to ${host}`);
  }
  return connect.apply(this, args);
};
