/** Accounts and their rights. */
import { Elysia } from "elysia";
import { invalidRequest } from "../../model/errors";
import type { AccessService } from "../../service/access";
import type { Made, ShownAccount, WantedProof } from "../../service/accounts";
import { prefixFromText } from "../../service/keys";
import { readJsonBody, readOptionalJsonBody } from "../http/bodies";
import type { Replies } from "../http/replies";
import { readTimeoutMs, requestState } from "../http/requests";
import { shownKey } from "../keys/json";
import { NoQuery, TimeoutQuery } from "../request-schemas";
import { answerJson, anyProblems, changeProblems, Problem } from "../schemas";
import {
  AccountAnswer,
  AccountBody,
  AccountParams,
  AccountsAnswer,
  EnableBody,
  EnabledAnswer,
  MadeAccountAnswer,
  OwnAccessAnswer,
  PasswordBody,
  RemovedAccountAnswer,
  RightsBody,
} from "./schemas";

const tags = ["Access"];

export const accessRoutes = (access: AccessService, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/auth",
      ({ caller }) => {
        const { accounts, node } = access.of(caller);
        const account = accounts.own && accountFacts(accounts.own);
        return replies.json(
          answerJson(OwnAccessAnswer, { enabled: node.access.isEnabled, account }),
        );
      },
      {
        query: NoQuery,
        response: { 200: OwnAccessAnswer, ...anyProblems },
        detail: { summary: "Who the caller is, and what that account may do", tags },
      },
    )
    .post(
      "/v1/auth/enable",
      async ({ body: { administrator = "admin" }, caller, query }) => {
        const { accounts } = access.of(caller);
        const made = await accounts.enable(administrator, readTimeoutMs(query.timeout));
        const facts = { enabled: true, administrator: made && madeFacts(made) };
        return replies.json(answerJson(EnabledAnswer, facts));
      },
      {
        parse: ({ request }) => readOptionalJsonBody(request),
        body: EnableBody,
        query: TimeoutQuery,
        response: { 200: EnabledAnswer, ...changeProblems },
        detail: {
          summary: "Have every request need an account",
          description: "Makes an administrator, unless there is one, and tells its token once.",
          tags,
        },
      },
    )
    .post(
      "/v1/auth/disable",
      async ({ caller, query }) => {
        await access.of(caller).accounts.disable(readTimeoutMs(query.timeout));
        return replies.json(answerJson(OwnAccessAnswer, { enabled: false, account: null }));
      },
      {
        parse: "none",
        query: TimeoutQuery,
        response: { 200: OwnAccessAnswer, ...changeProblems },
        detail: { summary: "Let everybody do everything; the accounts stay", tags },
      },
    )
    .use(accountRoutes(access, replies))
    .use(passwordRoutes(access, replies));

const accountRoutes = (access: AccessService, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/auth/accounts",
      async ({ caller, query }) => {
        const { accounts } = access.of(caller);
        const { accounts: all, isEnabled } = await accounts.all(readTimeoutMs(query.timeout));
        const facts = { enabled: isEnabled, items: all.map(accountFacts) };
        return replies.json(answerJson(AccountsAnswer, facts));
      },
      {
        query: TimeoutQuery,
        response: { 200: AccountsAnswer, ...anyProblems },
        detail: { summary: "All accounts, without their secrets", tags },
      },
    )
    .post(
      "/v1/auth/accounts",
      async ({ body, caller, query }) => {
        const { cluster = "none", name, read = [], write = [] } = body;
        const rights = readRights({ cluster, read, write });
        const { accounts } = access.of(caller);
        const timeoutMs = readTimeoutMs(query.timeout);
        const made = await accounts.add(name, rights, proofIn(body), timeoutMs);
        return replies.json(answerJson(MadeAccountAnswer, madeFacts(made)));
      },
      {
        parse: ({ request }) => readJsonBody(request),
        body: AccountBody,
        query: TimeoutQuery,
        response: { 200: MadeAccountAnswer, ...changeProblems, 413: Problem },
        detail: { summary: "Add an account", tags },
      },
    )
    .put(
      "/v1/auth/accounts/:account",
      async ({ body, caller, params, query }) => {
        const { accounts } = access.of(caller);
        const timeoutMs = readTimeoutMs(query.timeout);
        const changed = await accounts.grant(params.account, readRights(body), timeoutMs);
        return replies.json(answerJson(AccountAnswer, accountFacts(changed)));
      },
      {
        parse: ({ request }) => readJsonBody(request),
        params: AccountParams,
        body: RightsBody,
        query: TimeoutQuery,
        response: { 200: AccountAnswer, 404: Problem, ...changeProblems },
        detail: { summary: "Give an account other rights in place of those it has", tags },
      },
    )
    .delete(
      "/v1/auth/accounts/:account",
      async ({ caller, params: { account: name }, query }) => {
        await access.of(caller).accounts.remove(name, readTimeoutMs(query.timeout));
        return replies.json(answerJson(RemovedAccountAnswer, { name, removed: true }));
      },
      {
        params: AccountParams,
        query: TimeoutQuery,
        response: { 200: RemovedAccountAnswer, 404: Problem, ...changeProblems },
        detail: { summary: "Remove an account: its secret is worth nothing any more", tags },
      },
    );

const passwordRoutes = (access: AccessService, replies: Replies) =>
  new Elysia({ normalize: false }).decorate(requestState).put(
    "/v1/auth/accounts/:account/password",
    async ({ body, caller, params, query }) => {
      const { accounts } = access.of(caller);
      const timeoutMs = readTimeoutMs(query.timeout);
      const changed = await accounts.setPassword(params.account, body.password, timeoutMs);
      return replies.json(answerJson(AccountAnswer, accountFacts(changed)));
    },
    {
      parse: ({ request }) => readJsonBody(request),
      params: AccountParams,
      body: PasswordBody,
      query: TimeoutQuery,
      response: { 200: AccountAnswer, 404: Problem, ...changeProblems },
      detail: { summary: "Change the password of an account", tags },
    },
  );

const readRights = ({ cluster, read, write }: typeof RightsBody.static) => ({
  cluster,
  read: read.map(prefixFromText),
  write: write.map(prefixFromText),
});

/** How the new account is to show itself. **Errors**: `invalid_request`. */
function proofIn(body: typeof AccountBody.static): WantedProof {
  const { certificate, expires_at: expiresAt, password } = body;
  const given = [certificate, expiresAt, password].filter((one) => one !== undefined);
  if (given.length > 1) {
    throw invalidRequest("body: password, certificate and expires_at exclude each other");
  }
  if (password !== undefined) return { kind: "password", password };
  if (certificate) return { kind: "certificate" };
  const expiresMs = expiresAt === undefined ? null : Date.parse(expiresAt);
  if (Number.isNaN(expiresMs)) throw invalidRequest("body: expires_at is no time");
  return { kind: "token", expiresMs };
}

const accountFacts = ({ cluster, expiresMs, kind, name, read, write }: ShownAccount) => ({
  name,
  proof: kind,
  read: read.map(shownKey),
  write: write.map(shownKey),
  cluster,
  expiresAt: expiresMs === null ? null : new Date(expiresMs).toISOString(),
});

const madeFacts = ({ account, token }: Made) => ({ ...accountFacts(account), token });
