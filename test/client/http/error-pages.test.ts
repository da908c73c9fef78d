import { expect, mock, test } from "bun:test";
import { describeResponse } from "../../../src/client/http/unexpected-server";
import { fakeResponse } from "../fake-network";
import { A, createClientFor } from "../three-endpoints";

test("describes an endless error page whose stream is not iterable, as in Safari", async () => {
  const cancel = mock();
  const page = Buffer.from("<title>Bad Gateway</title>");
  const body = new ReadableStream({ pull: (source) => source.enqueue(page), cancel });
  Object.defineProperty(body, Symbol.asyncIterator, { value: undefined });
  const description = await describeResponse({ body, headers: new Headers(), status: 502 });
  expect(description).toBe('502 with the web page "Bad Gateway"');
  expect(cancel).toHaveBeenCalledTimes(1);
});

test.each([
  [{}, "did not respond like a Balsa node"],
  [{ "x-balsa-node": "1" }, "if the node runs an earlier release, upgrade it"],
])("explains a response with missing fields and the headers %j", async (headers, problem) => {
  const { client, network } = createClientFor(A);
  const body = { revision: 3 };
  network.script(A, () =>
    fakeResponse(200, body, { "content-type": "application/json", ...headers }),
  );
  const error = await network.settle(client.get("a").catch((thrown) => thrown));
  expect(error.code).toBe("unexpected_answer");
  expect(error.message).toEndWith(`${problem}: 200 with {"revision":3}`);
});
