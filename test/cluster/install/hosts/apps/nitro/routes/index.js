import { createClient } from "@balsa/client";
import { defineEventHandler, getQuery } from "h3";
import { operate } from "../operations.mjs";

const client = createClient();

export default defineEventHandler((event) => operate(client, getQuery(event)));
