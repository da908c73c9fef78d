/** The routes of job queues on a simulated node. Every response is checked against its schema. */
import { expect } from "bun:test";
import { Value } from "@sinclair/typebox/value";
import { TxnAnswer } from "../../../../src/api/rest/keys/txn-schemas";
import * as schemas from "../../../../src/api/rest/queues/response-schemas";
import { testApi } from "../test-api";

const SCHEMAS = {
  "POST jobs": schemas.AddedAnswer,
  "GET jobs": schemas.JobsAnswer,
  "POST jobs/claim": schemas.ClaimAnswer,
  "POST jobs/complete": schemas.CompletedAnswer,
  "POST jobs/fail": schemas.EndedAnswer,
  "POST jobs/release": schemas.EndedAnswer,
  "POST jobs/renew": schemas.RenewedClaimAnswer,
  "POST jobs/batch": schemas.AddedJobsAnswer,
  "POST jobs/work": schemas.WorkAnswer,
  "GET queues": schemas.QueuesAnswer,
  "PUT queues": schemas.QueueAnswer,
  "POST txn": TxnAnswer,
};

export const WORKER = "0123456789abcdef01234567ba15a001";

export function queueApi(options = {}) {
  const made = testApi(options);
  const { node, send } = made;
  /** Returns the body. That of an error has `status` and `code`. */
  async function call(method, path, body?, headers = {}) {
    const response = await send(method, `/v1/${path}`, {
      body: body && JSON.stringify(body),
      headers,
    });
    const schema = response.status === 200 && SCHEMAS[`${method} ${path.split("?")[0]}`];
    const errors = schema ? [...Value.Errors(schema, response.json())] : [];
    expect(errors.map(({ message, path }) => `${path} ${message}`)).toEqual([]);
    return response.json();
  }
  const post = (path, body, key?) => call("POST", path, body, key && { "idempotency-key": key });
  const claim = async (fields = {}, key?) =>
    (await post("jobs/claim", { queue: "q", ttl: "30s", ...fields }, key)).job;
  return {
    ...made,
    call,
    post,
    claim,
    add: (value, fields = {}, key?) => post("jobs", { queue: "q", value, ...fields }, key),
    end: (how, job, fields = {}, key?) => post(`jobs/${how}`, { claim: job.claim, ...fields }, key),
    txn: (...then) => post("txn", { then }),
    find: async (id, query = "") => (await call("GET", `jobs?queue=q&id=${id}${query}`)).items[0],
    list: (query = "") => call("GET", `jobs?queue=q${query}`),
    status: async (queue = "q") => (await call("GET", `queues?queue=${queue}`)).items[0],
    keys: () => [...node.items.keys()],
    /** Claims until no job is due, and returns the values. */
    async drain() {
      const values = [];
      for (let job = await claim(); job !== null; job = await claim()) values.push(job.value);
      return values;
    },
    /** Registers `WORKER` with a lease, and returns a function that sends its requests. */
    async join() {
      const lease = await node.grant(60_000);
      const { revision } = await post("txn", {
        then: [{ set: `q/workers/${WORKER}`, value: null, lease: `${lease}` }],
      });
      const work = (fields = {}) =>
        post("jobs/work", {
          work: "q",
          worker: WORKER,
          max: 2,
          after: revision,
          known: 0,
          ...fields,
        });
      return { lease, work };
    },
  };
}
