/** An instance of a service. It registers under a lease, and watches `config/` and one service. */

export const TTL_MS = 10_000;
/** Instances reconnect within this time, like Balsa's client. */
export const REOPEN_MS_MAX = 500;
const SERVICE_SIZE = 50;
const GOLDEN_RATIO = 0.618_033_988_75;

/** A client's certificate, its key and the CA that it trusts, in PEM format. */
export type ClientTls = Readonly<Record<"ca" | "cert" | "key", string>>;

/** A precise time that processes can compare. */
export const wallMs = (): number => performance.timeOrigin + performance.now();

export const servicePrefixes = (fleetSize: number): readonly string[] =>
  Array.from({ length: Math.ceil(fleetSize / SERVICE_SIZE) }, (_, at) => `services/${at}/`);

/** A value that instances recognize in any encoding of a response. */
export const versionValue = (version: number): string => `version-${version}.`.padEnd(100, "x");

/** What an instance has received for one prefix. */
export class Watched {
  isOpen = false;
  revision = 0;
  version = 0;
  versionAtMs = 0;

  constructor(readonly prefix: string) {}

  receive(text: string): void {
    for (const [, digits] of text.matchAll(/version-(\d+)\./g)) {
      if (Number(digits) <= this.version) continue;
      this.version = Number(digits);
      this.versionAtMs = wallMs();
    }
  }
}

/** The state of an instance, which a driver for one protocol updates. */
export class Instance {
  readonly key: string;
  readonly config = new Watched("config/");
  readonly service: Watched;
  /** From 0 to 1, and spread evenly over the fleet. */
  readonly jitter: number;
  isRegistered = false;
  leasesLost = 0;
  /** When a node last confirmed the lease; see `wallMs`. */
  renewedAtMs = 0;

  constructor(
    id: number,
    services: readonly string[],
    readonly ports: readonly number[],
    readonly tls: ClientTls | undefined,
  ) {
    this.key = `${services[id % services.length]}${id}`;
    this.service = new Watched(`${services[(id + 1) % services.length]}`);
    this.jitter = (id * GOLDEN_RATIO) % 1;
  }

  /** Returns the endpoint to use after this many failures. */
  portAfter(failures: number): number {
    return this.ports[failures % this.ports.length] ?? 0;
  }

  onRenewed(): void {
    this.renewedAtMs = wallMs();
  }

  /** A lease that expires before the registration only delays it, so it does not count. */
  onLeaseLost(): void {
    if (this.isRegistered) this.leasesLost++;
    this.isRegistered = false;
  }
}

/** Interrupts the watches of all instances, while their leases are still renewed. */
export class Gap {
  /** Each function closes one open watch stream. */
  readonly closers = new Set<() => void>();
  #current: PromiseWithResolvers<void> | null = null;

  get isActive(): boolean {
    return this.#current !== null;
  }

  async untilEnded(): Promise<void> {
    await this.#current?.promise;
  }

  /** Waits for the end of the gap, if there is one, and then for the instance's delay. */
  async beforeReopening({ jitter }: Instance): Promise<void> {
    do {
      await this.untilEnded();
      await Bun.sleep(jitter * REOPEN_MS_MAX);
    } while (this.isActive);
  }

  begin(): void {
    this.#current ??= Promise.withResolvers();
    for (const close of this.closers) close();
  }

  end(): void {
    this.#current?.resolve();
    this.#current = null;
  }
}
