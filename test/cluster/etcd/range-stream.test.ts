/** `RangeStream` of a real node, read by gRPC's library for Node. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { decode } from "../../../src/api/etcd/protocol/binary";
import { STATUS } from "../../../src/api/grpc/calls";
import { hasPrograms } from "../../support/requirements";
import { withCluster } from "../harness/cluster";
import { freePort } from "../harness/ports";

const VALUE_BYTES = 400_000;

test.skipIf(!hasPrograms({ node: "nodejs" }))(
  "RangeStream delivers a range that exceeds the client's message limit",
  () => {
    const address = `127.0.0.1:${freePort()}`;
    return withCluster({ size: 1, flags: ["--etcd", address] }, async (cluster) => {
      await cluster.caughtUp();
      const keys = [..."abcdefghijkl"];
      for (const key of keys) {
        const url = `http://127.0.0.1:${cluster.node(1).apiPort}/v1/kv/${key}?timeout=60s`;
        const { status } = await fetch(url, { method: "PUT", body: "v".repeat(VALUE_BYTES) });
        expect(status).toBe(200);
      }
      const client = Bun.spawn(["node", join(import.meta.dir, "range-stream.mjs"), address]);
      const { emptyKeyCode, messages } = await new Response(client.stdout).json();
      const pages = messages.map(
        (text) => decode("RangeStreamResponse", Buffer.from(text, "base64")).range_response,
      );
      const sizes = pages.flatMap(({ kvs }) => kvs.map(({ key, value }) => [key[0], value.length]));
      expect(sizes).toEqual(keys.map((key) => [key.charCodeAt(0), VALUE_BYTES]));
      const { count, header } = pages.pop();
      expect([count, header.revision > keys.length]).toEqual([keys.length, true]);
      for (const page of pages) expect([page.count, page.header]).toEqual([0, null]);
      expect(emptyKeyCode).toBe(STATUS.INVALID_ARGUMENT);
    });
  },
  120_000,
);
