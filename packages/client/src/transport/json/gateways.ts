/** Finds the JSON gateway of a member that is reachable, has a leader and accepts the user's credentials. */

import { GrpcError } from '../../grpc/status.ts';
import { FailureStreak } from '../../recovery/recovery.ts';
import { Backoff, type BackoffPolicy } from '../../support/backoff.ts';
import { type Clock, systemClock } from '../../support/clock.ts';
import { unlessAborted } from '../../support/deadline.ts';
import { ClientError, misuseError, redactAddress } from '../../support/error.ts';
import type { User } from '../remote/connect-options.ts';
import type { Connections } from '../remote/connections.ts';
import { classifyFailure, summarizeConnectFailures } from '../remote/failure.ts';
import { OwnCluster } from '../remote/own-cluster.ts';
import { Gateway } from './gateway.ts';

const BACKOFF: BackoffPolicy = { initialMs: 500, maxMs: 750 };

export class Gateways implements Connections {
  /** The last error of each member, by URL. */
  readonly #failures = new Map<string, ClientError>();
  readonly #cluster = new OwnCluster();
  readonly #gateways: readonly Gateway[];
  readonly #clock: Clock;
  #currentGateway: Gateway | null = null;
  #pendingSearch: Promise<void> | null = null;

  constructor(urls: readonly string[], user: User | undefined, clock: Clock) {
    if (!Array.isArray(urls) || urls.length === 0)
      throw misuseError('There is no URL. Pass an array with at least one.');
    this.#gateways = urls.map((url) => new Gateway(parseUrl(url), user, this.#cluster));
    this.#clock = clock;
  }

  get usableConnection(): Gateway | null {
    return this.#currentGateway?.isUnreachable === false ? this.#currentGateway : null;
  }

  get connectFailure(): ClientError | null {
    return summarizeConnectFailures([...this.#failures.values()]);
  }

  get lastErrors(): Map<string, string> {
    return new Map([...this.#failures].map(([url, { message }]) => [url, message]));
  }

  async getConnection(signal: AbortSignal): Promise<Gateway> {
    const backoff = new Backoff(this.#clock, BACKOFF);
    const failures = new FailureStreak(systemClock);
    for (;;) {
      if (signal.aborted) throw signal.reason;
      if (this.usableConnection !== null) return this.usableConnection;
      this.#pendingSearch ??= this.#findHealthyGateway().finally(() => {
        this.#pendingSearch = null;
      });
      await unlessAborted(this.#pendingSearch, signal);
      if (this.usableConnection !== null) continue;
      const { connectFailure } = this;
      // Retrying cannot help if the credentials were rejected.
      if (connectFailure?.code === 'Unauthenticated') throw connectFailure;
      if (connectFailure !== null && this.#cluster.isKnown) failures.report(connectFailure);
      await backoff.wait(signal);
    }
  }

  failOver(gateway: Gateway): void {
    if (this.#currentGateway === gateway) this.#currentGateway = null;
  }

  close(): void {}

  /** Probes all gateways in parallel, and picks the first healthy one. */
  async #findHealthyGateway(): Promise<void> {
    this.#currentGateway = null;
    const probes = this.#gateways.map(async (gateway) => {
      try {
        await gateway.checkHealth();
        gateway.isUnreachable = false;
        this.#failures.delete(gateway.url);
        this.#currentGateway ??= gateway;
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        const { code, isRejected, text } = classifyFailure(error);
        this.#failures.set(
          gateway.url,
          new ClientError(isRejected ? code : 'NoAnswer', 'notApplied', text, { cause: error }),
        );
        throw error;
      }
    });
    await Promise.any(probes).catch(() => undefined);
  }
}

function parseUrl(url: string): string {
  // Browsers reject URLs that contain credentials.
  if (!/^https?:\/\//.test(url) || !URL.canParse(url) || new URL(url).username !== '') {
    const advice = 'Use a URL such as https://10.0.0.1:2379, and pass credentials in the option user.';
    throw misuseError(`"${redactAddress(url)}" is not a valid member URL. ${advice}`);
  }
  return url.replace(/\/+$/, '');
}
