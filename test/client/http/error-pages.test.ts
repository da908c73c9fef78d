import { expect, mock, test } from "bun:test";
import { describeResponse } from "../../../src/client/http/unexpected-server";

test("describes an endless error page whose stream is not iterable, as in Safari", async () => {
  const cancel = mock();
  const page = Buffer.from("<title>Bad Gateway</title>");
  const body = new ReadableStream({ pull: (source) => source.enqueue(page), cancel });
  Object.defineProperty(body, Symbol.asyncIterator, { value: undefined });
  const description = await describeResponse({ body, headers: new Headers(), status: 502 });
  expect(description).toBe('502 with the web page "Bad Gateway"');
  expect(cancel).toHaveBeenCalledTimes(1);
});
