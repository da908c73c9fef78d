/** Opens a batch stream on an in-process API. */
import type { Api } from "../../../../src/api/rest/app";

export async function openStream(api: Api, headers: Record<string, string> = {}, query = "") {
  let upload: ReadableStreamDefaultController<Uint8Array>;
  const body = new ReadableStream({
    start(controller) {
      upload = controller;
    },
  });
  const response = await api.handle(
    new Request(`http://localhost/v1/batch?stream=true${query}`, {
      method: "POST",
      headers: { "transfer-encoding": "chunked", ...headers },
      body,
    }),
  );
  const reader = response.ok ? response.body.getReader() : null;
  const utf8 = new TextDecoder();
  let text = "";
  /** Returns the next line, parsed unless it is blank, or null at the end. */
  const nextLine = async () => {
    while (!text.includes("\n")) {
      const { done, value } = await reader.read();
      if (done) return null;
      text += utf8.decode(value, { stream: true });
    }
    const [line] = text.split("\n", 1);
    text = text.slice(line.length + 1);
    return line && JSON.parse(line);
  };
  const write = (part: string | Uint8Array) =>
    upload.enqueue(typeof part === "string" ? Buffer.from(part) : part);
  return {
    response,
    write,
    nextLine,
    send: (...operations: object[]) =>
      write(operations.map((one) => `${JSON.stringify(one)}\n`).join("")),
    /** Like `nextLine`, but skips the lines with headers. */
    async next() {
      for (;;) {
        const line = await nextLine();
        if (!line?.headers) return line;
      }
    },
    end: () => upload.close(),
    disconnect: () => reader.cancel(),
  };
}
