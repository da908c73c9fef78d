// The test compiles `app.js` from the manual.
import { serve } from "@hono/node-server";
import { app } from "./app.js";

serve({ fetch: app.fetch, hostname: process.env.HOST, port: Number(process.env.PORT) });
