/** Finds a member that answers, has a leader and accepts the user. */

import { GrpcError } from '../../grpc/status.ts';
import { unlessAborted } from '../../recipes/shared/context.ts';
import { Backoff, type BackoffPolicy } from '../../support/backoff.ts';
import type { Clock } from '../../support/clock.ts';
import { ClientError, misused, redactAddress } from '../../support/error.ts';
import type { User } from '../remote/connect-options.ts';
import type { Connections } from '../remote/connections.ts';
import { classifyFailure } from '../remote/failure.ts';
import { Gateway } from './gateway.ts';

const BACKOFF: BackoffPolicy = { initialMs: 500, maxMs: 750 };

export class Gateways implements Connections {
  readonly clusterId = 0n;
  /** By URL. */
  readonly answers = new Map<string, string>();
  readonly #members: readonly Gateway[];
  readonly #clock: Clock;
  #ready: Gateway | null = null;
  #problem: ClientError | null = null;
  #search: Promise<void> | null = null;

  constructor(urls: readonly string[], user: User | undefined, clock: Clock) {
    if (!Array.isArray(urls) || urls.length === 0) throw misused('There is no URL. Give a list with at least one.');
    this.#members = urls.map((url) => new Gateway(checkedUrl(url), user));
    this.#clock = clock;
  }

  get ready(): Gateway | null {
    return this.#ready?.isLost === false ? this.#ready : null;
  }

  get problem(): ClientError | null {
    return this.#problem;
  }

  async connection(signal: AbortSignal): Promise<Gateway> {
    const backoff = new Backoff(this.#clock, BACKOFF);
    for (;;) {
      if (signal.aborted) throw signal.reason;
      if (this.ready !== null) return this.ready;
      this.#search ??= this.#find().finally(() => {
        this.#search = null;
      });
      await unlessAborted(this.#search, signal);
      // Waiting does not help if the user is unknown.
      if (this.ready === null && this.#problem?.code === 'Unauthenticated') throw this.#problem;
      if (this.ready === null) await backoff.wait(signal);
    }
  }

  failOver(gateway: Gateway): void {
    if (this.#ready === gateway) this.#ready = null;
  }

  close(): void {}

  /** Asks all members and takes the first that can be used. */
  async #find(): Promise<void> {
    this.#problem = null;
    this.#ready = null;
    const asked = this.#members.map(async (member) => {
      try {
        await member.check();
        member.isLost = false;
        this.#ready ??= member;
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        const { code, isRejected, text } = classifyFailure(error);
        this.answers.set(member.url, text);
        const problem = new ClientError(isRejected ? code : 'NoAnswer', 'notApplied', text, { cause: error });
        if (this.#problem === null || isRejected) this.#problem = problem;
        throw error;
      }
    });
    await Promise.any(asked).catch(() => undefined);
  }
}

function checkedUrl(url: string): string {
  // Browsers refuse to send requests to URLs with a name or a password.
  if (!/^https?:\/\//.test(url) || !URL.canParse(url) || new URL(url).username !== '') {
    const advice = 'Give one such as https://10.0.0.1:2379, and name and password as the option user.';
    throw misused(`"${redactAddress(url)}" is no URL of a member. ${advice}`);
  }
  return url.replace(/\/+$/, '');
}
