/** Routes for cluster membership and leadership transfer. */
import { Elysia } from "elysia";
import type { MemberStatus, Members } from "../../../model/cluster-status";
import { nodeId } from "../../../model/types";
import type { Service } from "../../service/service";
import { readJsonBody, readOptionalJsonBody } from "../http/bodies";
import type { Replies } from "../http/replies";
import { callOptions, changeOptions, requestState } from "../http/requests";
import {
  AddMemberBody,
  AddMemberQuery,
  ChangeMemberBody,
  MemberParams,
  RemoveMemberQuery,
  TimeoutQuery,
  TransferBody,
} from "../request-schemas";
import {
  anyProblems,
  changeProblems,
  MemberAnswer,
  MembersAnswer,
  Problem,
  RemovedAnswer,
  responseJson,
  TransferAnswer,
} from "../schemas";
import { upgradeRoutes } from "./upgrade-routes";

const tags = ["Cluster"];

export const clusterRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/cluster/members",
      async ({ credentials, query }) => {
        const members = await service.call(credentials, { kind: "members" }, callOptions(query));
        return replies.json(membersJson(members));
      },
      {
        query: TimeoutQuery,
        response: { 200: MembersAnswer, ...anyProblems },
        detail: { summary: "List the members according to this node's log", tags },
      },
    )
    .get(
      "/v1/cluster/members/:id",
      async ({ credentials, params, query }) => {
        const request = { kind: "member", id: nodeId(params.id) } as const;
        const member = await service.call(credentials, request, callOptions(query));
        return replies.json(memberJson(member));
      },
      {
        params: MemberParams,
        query: TimeoutQuery,
        response: { 200: MemberAnswer, 404: Problem, ...anyProblems },
        detail: { summary: "Get a member and its state", tags },
      },
    )
    .use(changeRoutes(service, replies))
    .use(upgradeRoutes(service, replies))
    .post(
      "/v1/cluster/transfer-leadership",
      async ({ body: { to }, credentials, query, request: connection }) => {
        const request = {
          kind: "transferLeadership",
          to: to === undefined ? null : nodeId(to),
        } as const;
        const leaderId = await service.call(credentials, request, changeOptions(query, connection));
        return replies.json(responseJson(TransferAnswer, { leaderId }));
      },
      {
        parse: ({ request }) => readOptionalJsonBody(request, service.clock),
        body: TransferBody,
        query: TimeoutQuery,
        response: { 200: TransferAnswer, 404: Problem, ...changeProblems },
        detail: {
          summary: "Transfer leadership to the given voter, or to the best candidate",
          tags,
        },
      },
    );

const changeRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .post(
      "/v1/cluster/members",
      async ({
        body: { id, peer_address: peerAddress },
        credentials,
        query,
        request: connection,
      }) => {
        const { learner: stays = false, wait: waits = false } = query;
        const request = { kind: "addMember", id: nodeId(id), peerAddress, stays, waits } as const;
        const { isSettled, member } = await service.call(
          credentials,
          request,
          changeOptions(query, connection),
        );
        return replies.body(memberJson(member), {
          type: "application/json",
          status: isSettled ? 200 : 202,
          headers: { Location: `/v1/cluster/members/${id}` },
        });
      },
      {
        parse: ({ request }) => readJsonBody(request, service.clock),
        body: AddMemberBody,
        query: AddMemberQuery,
        response: { 200: MemberAnswer, 202: MemberAnswer, ...changeProblems },
        detail: {
          summary: "Add a node",
          description:
            "The node joins as a learner and is promoted when caught up. Responds with 202, " +
            "the member's state and a `Location` to poll. With `wait=true`, responds with " +
            "200 once the member has reached its final state. Start the node with `--join`.",
          tags,
        },
      },
    )
    .put(
      "/v1/cluster/members/:id",
      async ({
        credentials,
        params,
        body: { learner, peer_address: peerAddress },
        query,
        request: connection,
      }) => {
        const request = {
          kind: "updateMember",
          id: nodeId(params.id),
          learner,
          peerAddress,
        } as const;
        return replies.json(
          memberJson(await service.call(credentials, request, changeOptions(query, connection))),
        );
      },
      {
        parse: ({ request }) => readJsonBody(request, service.clock),
        params: MemberParams,
        body: ChangeMemberBody,
        query: TimeoutQuery,
        response: { 200: MemberAnswer, 404: Problem, ...changeProblems },
        detail: {
          summary: "Change a member's address, or promote it",
          description: "Make one change per request, because each is a separate log entry.",
          tags,
        },
      },
    )
    .delete(
      "/v1/cluster/members/:id",
      async ({ credentials, params: { id }, query, request: connection }) => {
        const change = { kind: "remove", id: nodeId(id), force: query.force === true } as const;
        const request = { kind: "changeMembers", change } as const;
        const { index, isPending } = await service.call(
          credentials,
          request,
          changeOptions(query, connection),
        );
        return replies.body(
          responseJson(RemovedAnswer, {
            id,
            removed: true,
            index,
            ...(isPending && { committed: false }),
          }),
          { type: "application/json", status: isPending ? 202 : 200 },
        );
      },
      {
        params: MemberParams,
        query: RemoveMemberQuery,
        response: { 200: RemovedAnswer, 202: RemovedAnswer, 404: Problem, ...changeProblems },
        detail: {
          summary: "Remove a member, which may be the leader",
          description:
            "Removal is permanent, and the ID is never reused. Responds with 202 if a forced " +
            "removal is still waiting for the remaining members.",
          tags,
        },
      },
    );

const memberFields = ({ stays, ...member }: MemberStatus) => ({
  ...member,
  address: member.apiAddress,
  voter: member.state === "voter",
  staysLearner: stays,
});

const memberJson = (member: MemberStatus) => responseJson(MemberAnswer, memberFields(member));

const membersJson = ({ isCommitted, members, ...view }: Members) =>
  responseJson(MembersAnswer, {
    ...view,
    committed: isCommitted,
    members: members.map(memberFields),
  });
