import { client } from "../../client";
import { operate } from "../../operations.mjs";

/** Uses nothing of the request, so Next.js would by default render it once, during the build. */
export default async function Page() {
  return <p>{await operate(client, { key: "fixed" })}</p>;
}
