/** The closed-loop clients of a comparison: one at each member, or a single one. */
import type { ProtocolTypes } from '../../simulation/protocol.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import type { Contestant } from './contestant.ts';

/** The timeout after which a client retries. */
const RETRY_TIMEOUT_US = 1_000_000;
const RETRY_DELAY_US = 10_000;

export interface Write {
  readonly requestedUs: number;
  readonly answeredUs: number;
}

export class Writers {
  /** The successful writes, in the order of their responses. */
  readonly completedWrites: Write[] = [];
  readonly #simulation: Simulation<ProtocolTypes>;
  readonly #contestant: Contestant;
  readonly #thinkTimeUs: number;
  readonly #participantId: number;
  readonly #pending = new Map<number, { readonly member: number; readonly atUs: number }>();
  #writeCount = 0;
  #isStopped = false;

  /** `thinkTimeUs` is the time between a response and the next write. */
  constructor(simulation: Simulation<ProtocolTypes>, contestant: Contestant, thinkTimeUs = 0) {
    this.#simulation = simulation;
    this.#contestant = contestant;
    this.#thinkTimeUs = thinkTimeUs;
    this.#participantId = simulation.attach({
      onTimer: (member) => this.#write(member),
      onOutcome: (id, outcome) => this.#onOutcome(id, outcome),
      save: () => {},
      load: () => {},
    });
  }

  start(members: readonly number[]): void {
    this.#isStopped = false;
    for (const member of members) this.#simulation.timer(this.#participantId, this.#simulation.nowUs, member);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #write(member: number): void {
    if (this.#isStopped) return;
    const { nowUs } = this.#simulation;
    for (const [id, request] of this.#pending) {
      if (request.member !== member) continue;
      if (nowUs < request.atUs + RETRY_TIMEOUT_US) return;
      this.#pending.delete(id);
    }
    const id = this.#simulation.ask(member, this.#contestant.write(++this.#writeCount));
    if (id !== 0) this.#pending.set(id, { member, atUs: nowUs });
    this.#simulation.timer(this.#participantId, nowUs + RETRY_TIMEOUT_US, member);
  }

  #onOutcome(id: number, outcome: unknown): void {
    const request = this.#pending.get(id);
    if (request === undefined) return;
    this.#pending.delete(id);
    const { nowUs, protocol } = this.#simulation;
    const hasSucceeded = protocol.answerOf(outcome).completion === 'ok';
    if (hasSucceeded) this.completedWrites.push({ requestedUs: request.atUs, answeredUs: nowUs });
    this.#simulation.timer(
      this.#participantId,
      nowUs + (hasSucceeded ? this.#thinkTimeUs : RETRY_DELAY_US),
      request.member,
    );
  }
}
