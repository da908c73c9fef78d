import { client } from "./client";
import { operate, queryOf } from "./operations.mjs";

export const config = { matcher: "/middleware" };

export default async function middleware(request) {
  return new Response(await operate(client, queryOf(request)));
}
