/**
 * Forwards membership requests from a follower to the leader. It uses the peer connections, because they are
 * authenticated and exist even if the leader has no client port.
 */
import { randomInt } from 'node:crypto';
import { type Network, PolderError, utf8 } from '@polder/core/internal';
import { CHANNELS } from '../../base/channels.ts';
import { type Clock } from '../../base/clock.ts';
import { decodeStrictUtf8 } from '../../base/unicode.ts';
import { raceDeadline, withDeadline } from '../../base/waiting.ts';
import { type MembershipRequest, parseMembershipCall } from './request.ts';

/** Maximum time that the leader gets for one attempt. */
const ATTEMPT_TIMEOUT_MS = 10_000;
const CHECK_INTERVAL_MS = 500;
/**
 * If the leader is disconnected for this many consecutive checks, its response counts as lost. This grace period is
 * needed because a leader that removes itself disconnects at about the time it responds.
 */
const MAX_DISCONNECTED_CHECKS = 6;

export interface RelayOptions {
  readonly clock: Clock;
  readonly openChannel: (
    channel: number,
    onFrame: (from: number, directoryId: number, frame: Uint8Array) => void,
  ) => Network;
  readonly getConnectedPeers: () => readonly number[];
  readonly isMember: (id: number) => boolean;
  /** Executes a request if this member is the leader. */
  readonly perform: (request: MembershipRequest, signal: AbortSignal) => Promise<number>;
}

interface RelayResponse {
  /** The correlation id. It echoes the request id, which a request frame carries in its `asks` field. */
  readonly answers: number;
  /** On success, the member ID that `perform` returned. */
  readonly member?: number;
  readonly error?: { readonly code: string; readonly message: string };
}

export class Relay {
  readonly #options: RelayOptions;
  readonly #network: Network;
  readonly #pendingRequests = new Map<number, (response: RelayResponse) => void>();
  /**
   * The next request id. It starts at a random value, so that responses from before a restart are not mistaken for new
   * ones.
   */
  #nextRequestId = randomInt(2 ** 47);

  constructor(options: RelayOptions) {
    this.#options = options;
    this.#network = options.openChannel(CHANNELS.relay, (from, _, frame) => this.#onFrame(from, frame));
  }

  /**
   * Sends a request to the leader and returns the result. Rethrows any error from the leader. Also throws `NotLeader`
   * (the leader is not connected), `Unknown` (the connection broke) or `Timeout`.
   */
  async forward(leader: number, request: MembershipRequest, signal: AbortSignal): Promise<number> {
    const isConnected = (): boolean => this.#options.getConnectedPeers().includes(leader);
    if (!isConnected())
      throw new PolderError('NotLeader', `The leader, member ${leader}, is not connected. Try again.`);
    const requestId = this.#nextRequestId++;
    const { promise, resolve } = Promise.withResolvers<RelayResponse>();
    let disconnectedChecks = 0;
    const stopChecking = this.#options.clock.every(CHECK_INTERVAL_MS, () => {
      disconnectedChecks = isConnected() ? 0 : disconnectedChecks + 1;
      // A response that was lost with its connection is not retransmitted.
      if (disconnectedChecks === MAX_DISCONNECTED_CHECKS) resolve(unknownOutcomeResponse('Unknown'));
    });
    this.#pendingRequests.set(requestId, resolve);
    this.#send(leader, { asks: requestId, request, timeoutMs: ATTEMPT_TIMEOUT_MS });
    const { member, error } = await raceDeadline(this.#options.clock, { signal }, promise, () =>
      unknownOutcomeResponse('Timeout'),
    );
    this.#pendingRequests.delete(requestId);
    stopChecking();
    if (member !== undefined) return member;
    throw new PolderError(
      error?.code ?? 'Unknown',
      error?.message ?? 'The leader sent an invalid response. Check the member list.',
    );
  }

  /** Fails all pending requests with `Unknown`, because the leader may still execute them. */
  stop(): void {
    for (const settle of [...this.#pendingRequests.values()]) settle(unknownOutcomeResponse('Unknown'));
  }

  #onFrame(from: number, frame: Uint8Array): void {
    const json = decodeStrictUtf8(frame) ?? '';
    const { asks: requestId, ...response } = parseFrame(json);
    if (response.answers !== undefined) return this.#pendingRequests.get(response.answers)?.(response as RelayResponse);
    if (requestId === undefined || !this.#options.isMember(from)) return;
    void this.#execute(json).then((outcome) => this.#send(from, { answers: requestId, ...outcome }));
  }

  async #execute(json: string): Promise<Omit<RelayResponse, 'answers'>> {
    try {
      const { request, timeoutMs } = parseMembershipCall(json);
      const { clock, perform } = this.#options;
      return { member: await withDeadline(clock, { timeoutMs }, (signal) => perform(request, signal)) };
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
      return { error: { code: error.code, message: error.message } };
    }
  }

  #send(to: number, content: object): void {
    this.#network.send(to, utf8(JSON.stringify(content)));
  }
}

function unknownOutcomeResponse(code: 'Timeout' | 'Unknown'): RelayResponse {
  return {
    answers: 0,
    error: {
      code,
      message: 'The leader did not answer, so the change may or may not take effect. Check the member list.',
    },
  };
}

/** Returns an empty object for frames that this version does not understand. */
function parseFrame(json: string): Partial<RelayResponse> & { readonly asks?: number } {
  try {
    return Object(JSON.parse(json)) as ReturnType<typeof parseFrame>;
  } catch {
    return {};
  }
}
