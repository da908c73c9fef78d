import { createClient } from "@balsa/client";
import { operate, queryOf } from "./operations.mjs";

/** The configuration sends every outgoing request to the node, whatever its address. */
const client = createClient({ endpoints: ["127.0.0.1:8081"] });

export default {
  async fetch(request) {
    return new Response(await operate(client, queryOf(request)));
  },
};
