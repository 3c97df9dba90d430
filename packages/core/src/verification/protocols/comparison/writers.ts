/**
 * Closed-loop clients that generate the write load for a protocol comparison. Each member passed to `start` gets one
 * client.
 */
import type { ProtocolTypes } from '../../simulation/protocol.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import type { ComparedProtocol } from './contestant.ts';

/** The timeout after which a client retries. */
const RETRY_TIMEOUT_US = 1_000_000;
const RETRY_DELAY_US = 10_000;

export interface CompletedWrite {
  readonly requestedAtUs: number;
  readonly completedAtUs: number;
}

export class Writers {
  /** The successful writes, in the order of their responses. */
  readonly completedWrites: CompletedWrite[] = [];
  readonly #simulation: Simulation<ProtocolTypes>;
  readonly #comparedProtocol: ComparedProtocol;
  readonly #thinkTimeUs: number;
  readonly #actorId: number;
  readonly #pendingWrites = new Map<number, { readonly member: number; readonly sentAtUs: number }>();
  #writeCount = 0;
  #isStopped = false;

  /** `thinkTimeUs` is the time between a response and the next write. */
  constructor(simulation: Simulation<ProtocolTypes>, comparedProtocol: ComparedProtocol, thinkTimeUs = 0) {
    this.#simulation = simulation;
    this.#comparedProtocol = comparedProtocol;
    this.#thinkTimeUs = thinkTimeUs;
    this.#actorId = simulation.attach({
      onTimer: (member) => this.#write(member),
      onOutcome: (id, outcome) => this.#onOutcome(id, outcome),
      save: () => {},
      load: () => {},
    });
  }

  start(members: readonly number[]): void {
    this.#isStopped = false;
    for (const member of members) this.#simulation.timer(this.#actorId, this.#simulation.nowUs, member);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #write(member: number): void {
    if (this.#isStopped) return;
    const { nowUs } = this.#simulation;
    for (const [id, request] of this.#pendingWrites) {
      if (request.member !== member) continue;
      if (nowUs < request.sentAtUs + RETRY_TIMEOUT_US) return;
      this.#pendingWrites.delete(id);
    }
    const id = this.#simulation.sendRequest(member, this.#comparedProtocol.write(++this.#writeCount));
    if (id !== 0) this.#pendingWrites.set(id, { member, sentAtUs: nowUs });
    this.#simulation.timer(this.#actorId, nowUs + RETRY_TIMEOUT_US, member);
  }

  #onOutcome(id: number, outcome: unknown): void {
    const request = this.#pendingWrites.get(id);
    if (request === undefined) return;
    this.#pendingWrites.delete(id);
    const { nowUs, protocol } = this.#simulation;
    const hasSucceeded = protocol.answerOf(outcome).completion === 'ok';
    if (hasSucceeded) this.completedWrites.push({ requestedAtUs: request.sentAtUs, completedAtUs: nowUs });
    this.#simulation.timer(this.#actorId, nowUs + (hasSucceeded ? this.#thinkTimeUs : RETRY_DELAY_US), request.member);
  }
}
