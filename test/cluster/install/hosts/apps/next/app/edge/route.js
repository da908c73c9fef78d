import { client } from "../../client";
import { operate, queryOf } from "../../operations.mjs";

export const runtime = "edge";

export async function GET(request) {
  return new Response(await operate(client, queryOf(request)));
}
