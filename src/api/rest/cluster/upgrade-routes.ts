/** The route that finishes a manual upgrade. */
import { Elysia } from "elysia";
import type { Service } from "../../service/service";
import type { Replies } from "../http/replies";
import { changeOptions, requestState } from "../http/requests";
import { TimeoutQuery } from "../request-schemas";
import { changeProblems, responseJson, UpgradeAnswer } from "../schemas";

export const upgradeRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false }).decorate(requestState).post(
    "/v1/cluster/upgrade/finish",
    async ({ credentials, query, request }) => {
      const options = changeOptions(query, request);
      const result = await service.call(credentials, { kind: "finishUpgrade" }, options);
      return replies.json(responseJson(UpgradeAnswer, result));
    },
    {
      query: TimeoutQuery,
      response: { 200: UpgradeAnswer, ...changeProblems },
      detail: {
        summary: "Finish a manual upgrade",
        description:
          "Enables the features of the new version. No node can return to the older version " +
          "afterwards. Fails with `not_enabled` unless every member runs the new version.",
        tags: ["Cluster"],
      },
    },
  );
