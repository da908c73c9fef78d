/** `balsa/express-session` through the library's middleware. */
import { expect, setSystemTime, test } from "bun:test";
import { promisify } from "node:util";
import { BalsaStore } from "balsa/express-session";
import { startBalsa } from "balsa/testing";
import session, { type Session, type SessionOptions } from "express-session";

interface Visit {
  readonly session: Session & { user?: string };
  /** Ends the response, which saves or touches the session. Returns the cookie to send next. */
  end(): Promise<string>;
}

/** Returns a function that starts a request and pauses it in its handler. */
function serve(store: BalsaStore, options: Partial<SessionOptions> = {}) {
  const defaults = { secret: "s", resave: false, saveUninitialized: false };
  const middleware = session({ ...defaults, cookie: { maxAge: 60_000 }, store, ...options });
  return async (cookie = ""): Promise<Visit> => {
    const headers = new Map<string, string[]>();
    const ended = Promise.withResolvers<void>();
    const request = { url: "/", headers: { cookie }, session: undefined as never };
    const response = {
      _header: true,
      getHeader: (name: string) => headers.get(name),
      setHeader: (name: string, value: string[]) => headers.set(name, value),
      writeHead: (_status: number) => {},
      end: () => ended.resolve(),
    };
    await promisify(middleware)(request as never, response as never);
    const end = async () => {
      response.writeHead(200);
      response.end();
      await ended.promise;
      return headers.get("Set-Cookie")?.[0]?.split(";")[0] ?? cookie;
    };
    return { session: request.session, end };
  };
}

async function logIn(visit: ReturnType<typeof serve>): Promise<string> {
  const { end, session } = await visit();
  session.user = "ann";
  return end();
}

const call = (session: Session, method: "save" | "destroy" | "reload") =>
  promisify(session[method].bind(session))();

test("a session lasts while it is used, and then expires", async () => {
  await using balsa = await startBalsa();
  const visit = serve(new BalsaStore({ client: balsa.client }));
  const cookie = await logIn(visit);
  try {
    for (const savesAtOnce of [false, true, false]) {
      await balsa.advance(45_000);
      setSystemTime(Date.now() + 45_000);
      const { end, session } = await visit(cookie);
      expect(session.user).toBe("ann");
      if (savesAtOnce) await call(session, "save");
      await end();
    }
  } finally {
    setSystemTime();
  }
  await balsa.advance(62_000);
  expect(await balsa.client.count("sessions/")).toBe(0);
});

test.each(["touch", "change", "reload", "resave"])(
  "a late %s does not undo a logout on another server",
  async (action) => {
    await using balsa = await startBalsa();
    const open = () =>
      serve(new BalsaStore({ client: balsa.createClient() }), { resave: action === "resave" });
    const [first, second] = [open(), open()];
    const cookie = await logIn(first);
    const slow = await first(cookie);
    const { req: request } = slow.session as unknown as { req: Pick<Visit, "session"> };
    if (action === "reload") await call(slow.session, "reload");
    await call((await second(cookie)).session, "destroy");
    if (action === "change" || action === "reload") request.session.user = "bob";
    await slow.end();
    expect(await balsa.client.count("sessions/")).toBe(0);
  },
);

test("a new session is not created a second time, and a touch keeps newer data", async () => {
  await using balsa = await startBalsa();
  const store = new BalsaStore({ client: balsa.client });
  const visit = serve(store);
  const created = await visit();
  await call(created.session, "save");
  await promisify(store.clear.bind(store))();
  await call(created.session, "save");
  expect(await promisify(store.length.bind(store))()).toBe(0);

  const cookie = await logIn(visit);
  const [reader, writer] = [await visit(cookie), await visit(cookie)];
  writer.session.user = "bob";
  await writer.end();
  await reader.end();
  const all = await promisify(store.all.bind(store))();
  expect(all).toMatchObject({ [writer.session.id]: { user: "bob" } });
});

test("applies ttlMs to a cookie without maxAge, and reports failures", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const visit = serve(new BalsaStore({ client, ttlMs: 5_000 }), { cookie: {} });
  const cookie = await logIn(visit);
  expect((await client.page()).items[0]?.expires_in_ms).toBeWithin(4_000, 5_001);
  balsa.kill(1);
  await expect(visit(cookie)).rejects.toMatchObject({ code: "unreachable" });
  expect(() => new BalsaStore({ client, ttlMs: 0 })).toThrow("ttlMs must be");
});

test("saves a session whose text was cut inside an emoji", async () => {
  await using balsa = await startBalsa();
  const visit = serve(new BalsaStore({ client: balsa.client }));
  const { end, session } = await visit();
  const [high, low] = "🌲".split("");
  Object.assign(session, { user: `🌲 \\ud83c \\${high}`, [`${low}`]: 1 });
  const saved = (await visit(await end())).session;
  expect(saved).toMatchObject({ user: "🌲 \\ud83c \\\ufffd", "\ufffd": 1 });
});

test("explains the options of a Redis store", async () => {
  await using balsa = await startBalsa();
  const open = (options: object) => () => new BalsaStore({ client: balsa.client, ...options });
  expect(open({ ttl: 60 })).toThrow("use ttlMs, in milliseconds");
  expect(open({ disableTouch: true })).toThrow("disableTouch is unknown");
  expect(open({ client: { get() {}, set() {} } })).toThrow("Balsa's createClient");
});
