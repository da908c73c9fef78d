import { createClient } from "@balsa/client";
import { BalsaStore } from "@balsa/client/express-session";
import express from "express";
import session from "express-session";
import { operate } from "./operations.mjs";

const client = createClient();
const store = new BalsaStore({ client });

express()
  .use(session({ store, secret: "for tests", resave: false, saveUninitialized: false }))
  .get("/", async (request, response) => response.send(await operate(client, request.query)))
  .get("/session", (request, response) => {
    request.session.visits = (request.session.visits ?? 0) + 1;
    response.send(`result(${request.session.visits})`);
  })
  .listen(Number(process.env.PORT), "127.0.0.1");
