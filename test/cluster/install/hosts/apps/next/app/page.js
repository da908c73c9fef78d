import { client } from "../client";
import { operate } from "../operations.mjs";

export default async function Page({ searchParams }) {
  const { key, op, value } = await searchParams;
  return <p>{await operate(client, { key, op, value })}</p>;
}
