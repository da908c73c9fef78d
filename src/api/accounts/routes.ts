/** Accounts and their rights. */
import { Elysia } from "elysia";
import { invalidRequest } from "../../model/errors";
import type { AccountInfo, NewAccount, NewProof } from "../../model/service-request";
import type { Service } from "../../service/service";
import { prefixFromText } from "../../service/validation";
import { readJsonBody, readOptionalJsonBody } from "../http/bodies";
import type { Replies } from "../http/replies";
import { callOptions, requestState } from "../http/requests";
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

export const accessRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/auth",
      async ({ credentials }) => {
        const own = await service.call(credentials, { kind: "ownAccount" }, callOptions({}));
        const facts = { enabled: service.node.access.isEnabled, account: own && accountFacts(own) };
        return replies.json(answerJson(OwnAccessAnswer, facts));
      },
      {
        query: NoQuery,
        response: { 200: OwnAccessAnswer, ...anyProblems },
        detail: { summary: "Who the caller is, and what that account may do", tags },
      },
    )
    .post(
      "/v1/auth/enable",
      async ({ body: { administrator = "admin" }, credentials, query }) => {
        const request = { kind: "enableAuth", administrator } as const;
        const { administrator: made } = await service.call(
          credentials,
          request,
          callOptions(query),
        );
        const facts = { enabled: true, administrator: made && madeFacts(made) };
        return replies.json(answerJson(EnabledAnswer, facts));
      },
      {
        parse: ({ request }) => readOptionalJsonBody(request, service.clock),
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
      async ({ credentials, query }) => {
        await service.call(credentials, { kind: "disableAuth" }, callOptions(query));
        return replies.json(answerJson(OwnAccessAnswer, { enabled: false, account: null }));
      },
      {
        parse: "none",
        query: TimeoutQuery,
        response: { 200: OwnAccessAnswer, ...changeProblems },
        detail: { summary: "Let everybody do everything; the accounts stay", tags },
      },
    )
    .use(accountRoutes(service, replies))
    .use(passwordRoutes(service, replies));

const accountRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/auth/accounts",
      async ({ credentials, query }) => {
        const all = await service.call(credentials, { kind: "accounts" }, callOptions(query));
        const facts = { enabled: all.isEnabled, items: all.accounts.map(accountFacts) };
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
      async ({ body, credentials, query }) => {
        const { cluster = "none", name, read = [], write = [] } = body;
        const rights = readRights({ cluster, read, write });
        const request = { kind: "addAccount", name, rights, proof: proofIn(body) } as const;
        const made = await service.call(credentials, request, callOptions(query));
        return replies.json(answerJson(MadeAccountAnswer, madeFacts(made)));
      },
      {
        parse: ({ request }) => readJsonBody(request, service.clock),
        body: AccountBody,
        query: TimeoutQuery,
        response: { 200: MadeAccountAnswer, ...changeProblems, 413: Problem },
        detail: { summary: "Add an account", tags },
      },
    )
    .put(
      "/v1/auth/accounts/:account",
      async ({ body, credentials, params, query }) => {
        const request = {
          kind: "setRights",
          name: params.account,
          rights: readRights(body),
        } as const;
        const { account } = await service.call(credentials, request, callOptions(query));
        return replies.json(answerJson(AccountAnswer, accountFacts(account)));
      },
      {
        parse: ({ request }) => readJsonBody(request, service.clock),
        params: AccountParams,
        body: RightsBody,
        query: TimeoutQuery,
        response: { 200: AccountAnswer, 404: Problem, ...changeProblems },
        detail: { summary: "Give an account other rights in place of those it has", tags },
      },
    )
    .delete(
      "/v1/auth/accounts/:account",
      async ({ credentials, params: { account: name }, query }) => {
        await service.call(credentials, { kind: "removeAccount", name }, callOptions(query));
        return replies.json(answerJson(RemovedAccountAnswer, { name, removed: true }));
      },
      {
        params: AccountParams,
        query: TimeoutQuery,
        response: { 200: RemovedAccountAnswer, 404: Problem, ...changeProblems },
        detail: { summary: "Remove an account: its secret is worth nothing any more", tags },
      },
    );

const passwordRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false }).decorate(requestState).put(
    "/v1/auth/accounts/:account/password",
    async ({ body, credentials, params, query }) => {
      const request = {
        kind: "setPassword",
        name: params.account,
        password: body.password,
      } as const;
      const { account } = await service.call(credentials, request, callOptions(query));
      return replies.json(answerJson(AccountAnswer, accountFacts(account)));
    },
    {
      parse: ({ request }) => readJsonBody(request, service.clock),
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
function proofIn(body: typeof AccountBody.static): NewProof {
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

const accountFacts = ({ cluster, expiresMs, kind, name, read, write }: AccountInfo) => ({
  name,
  proof: kind,
  read: read.map(shownKey),
  write: write.map(shownKey),
  cluster,
  expiresAt: expiresMs === null ? null : new Date(expiresMs).toISOString(),
});

const madeFacts = ({ account, token }: NewAccount) => ({ ...accountFacts(account), token });
