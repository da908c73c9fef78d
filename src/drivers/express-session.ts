/** `balsa/express-session`: a session store for express-session. */
export type { DriverOptions } from "./connection";
