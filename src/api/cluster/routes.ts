/** The members of the cluster and its leader. */
import { Elysia } from "elysia";
import type { MemberStatus, Members } from "../../actors/node-handle";
import { nodeId } from "../../model/types";
import type { AccessService } from "../../service/access";
import { readJsonBody, readOptionalJsonBody } from "../http/bodies";
import type { Replies } from "../http/replies";
import { readTimeoutMs, requestState } from "../http/requests";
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
  answerJson,
  anyProblems,
  changeProblems,
  MemberAnswer,
  MembersAnswer,
  Problem,
  RemovedAnswer,
  TransferAnswer,
} from "../schemas";

const tags = ["Cluster"];

export const clusterRoutes = (access: AccessService, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/cluster/members",
      async ({ caller, query }) => {
        const { node } = access.of(caller);
        return replies.json(membersJson(await node.members(readTimeoutMs(query.timeout))));
      },
      {
        query: TimeoutQuery,
        response: { 200: MembersAnswer, ...anyProblems },
        detail: { summary: "Who takes part, as this node's log has it", tags },
      },
    )
    .get(
      "/v1/cluster/members/:id",
      async ({ caller, params, query }) => {
        const { members } = access.of(caller);
        const member = await members.get(nodeId(params.id), readTimeoutMs(query.timeout));
        return replies.json(memberJson(member));
      },
      {
        params: MemberParams,
        query: TimeoutQuery,
        response: { 200: MemberAnswer, 404: Problem, ...anyProblems },
        detail: { summary: "One member, and where it stands", tags },
      },
    )
    .use(changeRoutes(access, replies))
    .post(
      "/v1/cluster/transfer-leadership",
      async ({ body: { to }, caller, query }) => {
        const { node } = access.of(caller);
        const successor = to === undefined ? null : nodeId(to);
        const leaderId = await node.transferLeadership(successor, readTimeoutMs(query.timeout));
        return replies.json(`{"leader_id":${leaderId}}`);
      },
      {
        parse: ({ request }) => readOptionalJsonBody(request),
        body: TransferBody,
        query: TimeoutQuery,
        response: { 200: TransferAnswer, 404: Problem, ...changeProblems },
        detail: {
          summary: "Have the leader hand over, to a certain voter or to the best one",
          tags,
        },
      },
    );

const changeRoutes = (access: AccessService, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .post(
      "/v1/cluster/members",
      async ({ body: { id, peer_address: peerAddress }, caller, query }) => {
        const { members } = access.of(caller);
        const { isSettled, member } = await members.add(
          { id: nodeId(id), peerAddress, stays: query.learner === true },
          { timeoutMs: readTimeoutMs(query.timeout), waits: query.wait === true },
        );
        return replies.body(memberJson(member), {
          type: "application/json",
          status: isSettled ? 200 : 202,
          headers: { Location: `/v1/cluster/members/${id}` },
        });
      },
      {
        parse: ({ request }) => readJsonBody(request),
        body: AddMemberBody,
        query: AddMemberQuery,
        response: { 200: MemberAnswer, 202: MemberAnswer, ...changeProblems },
        detail: {
          summary: "Add a node",
          description:
            "As a learner first, which is promoted by itself once it keeps up. Answers 202 with " +
            "the member as it stands, and with `Location`, where to ask again; with `wait=true` " +
            "200 once it is what it is to become. Its node is started with `--join`.",
          tags,
        },
      },
    )
    .put(
      "/v1/cluster/members/:id",
      async ({ caller, params, body: { learner, peer_address: peerAddress }, query }) => {
        const { members } = access.of(caller);
        const timeoutMs = readTimeoutMs(query.timeout);
        const update = { learner, peerAddress };
        return replies.json(memberJson(await members.update(nodeId(params.id), update, timeoutMs)));
      },
      {
        parse: ({ request }) => readJsonBody(request),
        params: MemberParams,
        body: ChangeMemberBody,
        query: TimeoutQuery,
        response: { 200: MemberAnswer, 404: Problem, ...changeProblems },
        detail: {
          summary: "Move a member to another address, or promote it",
          description: "One of the two: each is an entry in the log of its own.",
          tags,
        },
      },
    )
    .delete(
      "/v1/cluster/members/:id",
      async ({ caller, params: { id }, query }) => {
        const { node } = access.of(caller);
        const change = { kind: "remove", id: nodeId(id), force: query.force === true } as const;
        const timeoutMs = readTimeoutMs(query.timeout);
        const { index, isPending } = await node.changeMembers(change, timeoutMs);
        return replies.body(
          JSON.stringify({ id, removed: true, index, ...(isPending && { committed: false }) }),
          { type: "application/json", status: isPending ? 202 : 200 },
        );
      },
      {
        params: MemberParams,
        query: RemoveMemberQuery,
        response: { 200: RemovedAnswer, 202: RemovedAnswer, 404: Problem, ...changeProblems },
        detail: {
          summary: "Remove a member, the leader too",
          description:
            "For good: its id is never used again. 202 where it is done by force and waits for " +
            "those who are left.",
          tags,
        },
      },
    );

const memberFacts = ({ stays, ...member }: MemberStatus) => ({
  ...member,
  address: member.apiAddress,
  voter: member.state === "voter",
  staysLearner: stays,
});

const memberJson = (member: MemberStatus) => answerJson(MemberAnswer, memberFacts(member));

const membersJson = ({ isCommitted, members, ...view }: Members) =>
  answerJson(MembersAnswer, { ...view, committed: isCommitted, members: members.map(memberFacts) });
