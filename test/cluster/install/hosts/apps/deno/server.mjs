import { createClient } from "@balsa/client";
import { operate, queryOf } from "./operations.mjs";

const { env, serve } = globalThis.Deno;
const client = createClient();

serve(
  { hostname: "127.0.0.1", port: Number(env.get("PORT")) },
  async (request) => new Response(await operate(client, queryOf(request))),
);
