/** Uses etcd's API on one connection, with streams for renewals and watches. */
import { randomInt } from "node:crypto";
import { encode, GrpcChannel, readInteger } from "./grpc-channel";
import { type Gap, type Instance, REOPEN_MS_MAX, TTL_MS, type Watched } from "./instance";

/** Paths of field numbers in etcd's responses. */
const HEADER_REVISION = [1, 3] as const;
const EVENT_REVISION = [11, 2, 3] as const;
const [WATCH_ID, WATCH_CREATED, RENEWED_TTL] = [2, 3, 3];

/** The fields `key` and `range_end` for a prefix that ends with a slash. */
const rangeOf = ({ prefix }: Watched) => ({ 1: prefix, 2: `${prefix.slice(0, -1)}0` });

export class EtcdDriver {
  #lease = 0;

  constructor(
    private readonly instance: Instance,
    private readonly gap: Gap,
  ) {}

  async run(): Promise<never> {
    const { instance } = this;
    for (let failures = 0; ; failures++) {
      const channel = new GrpcChannel(instance.portAfter(failures), instance.tls);
      instance.isRegistered ||= await this.#register(channel);
      if (instance.isRegistered) await Promise.race([this.#renew(channel), this.#follow(channel)]);
      channel.connection.close();
      await Bun.sleep(instance.jitter * REOPEN_MS_MAX);
    }
  }

  async #register(channel: GrpcChannel): Promise<boolean> {
    // The server would choose an ID that does not fit in a number.
    this.#lease = randomInt(1, 2 ** 48);
    await channel.call("Lease/LeaseGrant", encode({ 1: TTL_MS / 1_000, 2: this.#lease }));
    const put = encode({ 1: this.instance.key, 2: "10.0.0.5:80", 3: this.#lease });
    return (await channel.call("KV/Put", put)) !== null;
  }

  async #renew(channel: GrpcChannel): Promise<void> {
    const stream = channel.open("Lease/LeaseKeepAlive", (response) => {
      if (readInteger(response, RENEWED_TTL) > 0) return this.instance.onRenewed();
      this.instance.onLeaseLost();
      stream.cancel();
    });
    const request = encode({ 1: this.#lease });
    stream.send(request);
    const timer = setInterval(() => stream.send(request), TTL_MS / 3);
    await stream.ended;
    clearInterval(timer);
  }

  async #follow(channel: GrpcChannel): Promise<void> {
    const watches = [this.instance.config, this.instance.service];
    for (const watched of watches.filter(({ revision }) => revision === 0)) {
      const page = await channel.call("KV/Range", encode(rangeOf(watched)));
      if (page === null) return;
      watched.revision = readInteger(page, ...HEADER_REVISION);
      watched.receive(page.toString("latin1"));
    }
    while (!channel.connection.isClosed) {
      await this.#stream(channel, watches);
      await this.gap.beforeReopening(this.instance);
    }
  }

  async #stream(channel: GrpcChannel, watches: readonly Watched[]): Promise<void> {
    const { cancel, ended, send } = channel.open("Watch/Watch", (response) => {
      const watched = watches[readInteger(response, WATCH_ID)];
      if (watched === undefined) return;
      watched.isOpen ||= readInteger(response, WATCH_CREATED) === 1;
      watched.revision = Math.max(watched.revision, readInteger(response, ...EVENT_REVISION));
      watched.receive(response.toString("latin1"));
    });
    for (const watched of watches) {
      send(encode({ 1: encode({ ...rangeOf(watched), 3: watched.revision + 1 }) }));
    }
    this.gap.closers.add(cancel);
    await ended;
    this.gap.closers.delete(cancel);
    for (const watched of watches) watched.isOpen = false;
  }
}
