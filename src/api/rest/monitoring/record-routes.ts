/** Routes that supply an incident report. A node serves them from memory, without a quorum. */
import { Elysia } from "elysia";
import type { NodeMonitor } from "../../../observe/node-monitor";
import type { Service } from "../../service/service";
import type { Replies } from "../http/replies";
import { callOptions, requestState } from "../http/requests";
import { NoQuery } from "../request-schemas";
import { anyProblems, responseJson } from "../schemas";
import { LoadAnswer, SettingsAnswer } from "./schemas";

export const recordRoutes = (monitor: NodeMonitor, service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/inspect/load",
      async ({ credentials }) => {
        await service.call(credentials, { kind: "inspect" }, callOptions({}));
        return replies.json(JSON.stringify(monitor.load()));
      },
      {
        query: NoQuery,
        response: { 200: LoadAnswer, ...anyProblems },
        detail: { summary: "Get the last hour of load and slow requests", tags: ["Inspection"] },
      },
    )
    .get(
      "/v1/inspect/settings",
      async ({ credentials }) => {
        await service.call(credentials, { kind: "settings" }, callOptions({}));
        return replies.json(responseJson(SettingsAnswer, monitor.settings()));
      },
      {
        query: NoQuery,
        response: { 200: SettingsAnswer, ...anyProblems },
        detail: {
          summary: "Get this node's version and flags, without secrets",
          tags: ["Inspection"],
        },
      },
    );
