import { client } from "../../client";
import { operate, queryOf } from "../../operations.mjs";

export async function GET(request) {
  return new Response(await operate(client, queryOf(request)));
}
