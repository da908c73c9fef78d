/**
 * `balsa/simulation` lets a test reach into a running node. Those parts change with the
 * implementation: that a test can reach them is a promise, but their members are not.
 */
const INTERNAL_FILES = [
  /\/src\/(actors|api\/(etcd|grpc|service)|codec|machines|store)\//,
  /\/src\/(model\/)?messages\.ts$/,
  /\/node_modules\/(@types\/express[\w-]*|elysia|keyv|unstorage|xstate)\//,
];
/** The members of those parts that the simulator's manual or exports name. */
const DOCUMENTED = ["baseIndex", "compressesSnapshots", "electionTimeoutMs", "heartbeatIntervalMs"];

/** Whether the member `name`, which is declared in `file`, may change in any release. */
export const isInternalMember = (file: string, name: string): boolean =>
  INTERNAL_FILES.some((pattern) => pattern.test(file)) && !DOCUMENTED.includes(name);
