/** Routes for monitoring: liveness, readiness and metrics. */
import { Elysia } from "elysia";
import type { NodeHandle } from "../../actors/node-handle";
import { noLeader } from "../../model/errors";
import type { AccessService } from "../../service/access";
import { seesTotals } from "../../service/judges";
import type { Replies } from "../http/replies";
import { requestState } from "../http/requests";
import { NoQuery } from "../request-schemas";
import { AliveAnswer, anyProblems, ReadyAnswer } from "../schemas";
import type { HttpMetrics } from "./http-metrics";

interface HealthRouteParts {
  readonly access: AccessService;
  readonly metrics: HttpMetrics;
  readonly replies: Replies;
}

export const healthRoutes = (node: NodeHandle, { access, metrics, replies }: HealthRouteParts) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get("/livez", () => replies.json('{"alive":true}'), {
      query: NoQuery,
      response: { 200: AliveAnswer, ...anyProblems },
      detail: { summary: "The process answers", tags: ["Health"] },
    })
    .get(
      "/readyz",
      () => {
        const reason = node.unreadiness();
        if (reason !== null) throw noLeader(reason, null);
        return replies.json('{"ready":true}');
      },
      {
        query: NoQuery,
        response: { 200: ReadyAnswer, ...anyProblems },
        detail: {
          summary: "Able to serve",
          description: "Has caught up with the leader. Stays ready during a short election.",
          tags: ["Health"],
        },
      },
    )
    .get(
      "/metrics",
      ({ caller }) => {
        access.of(caller).node.assertAllowed(seesTotals);
        const type = "text/plain; version=0.0.4; charset=utf-8";
        return replies.body(metrics.render(node.metrics()), { type });
      },
      {
        query: NoQuery,
        detail: {
          summary: "Prometheus text",
          tags: ["Health"],
          responses: {
            200: {
              description: "Metrics of the node and of its requests.",
              content: { "text/plain": { schema: { type: "string" } } },
            },
          },
        },
      },
    );
