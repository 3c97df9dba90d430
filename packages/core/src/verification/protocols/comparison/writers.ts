/** The closed-loop clients of a comparison: one at each member, or a single one. */
import type { ProtocolTypes } from '../../simulation/protocol.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import type { Contestant } from './contestant.ts';

/** The timeout after which a client retries. */
const RETRY_TIMEOUT_US = 1_000_000;
const PAUSE_US = 10_000;

export interface Write {
  readonly askedUs: number;
  readonly answeredUs: number;
}

export class Writers {
  /** The successful writes, by the time of their answers. */
  readonly done: Write[] = [];
  readonly #simulation: Simulation<ProtocolTypes>;
  readonly #contestant: Contestant;
  readonly #paceUs: number;
  readonly #owner: number;
  readonly #asked = new Map<number, { readonly member: number; readonly atUs: number }>();
  #writes = 0;
  #isOver = false;

  /** `paceUs`: time between an answer and the next write. */
  constructor(simulation: Simulation<ProtocolTypes>, contestant: Contestant, paceUs = 0) {
    this.#simulation = simulation;
    this.#contestant = contestant;
    this.#paceUs = paceUs;
    this.#owner = simulation.attach({
      onTimer: (member) => this.#write(member),
      onOutcome: (id, outcome) => this.#onOutcome(id, outcome),
      save: () => {},
      load: () => {},
    });
  }

  begin(members: readonly number[]): void {
    this.#isOver = false;
    for (const member of members) this.#simulation.timer(this.#owner, this.#simulation.nowUs, member);
  }

  end(): void {
    this.#isOver = true;
  }

  #write(member: number): void {
    if (this.#isOver) return;
    const { nowUs } = this.#simulation;
    for (const [id, asked] of this.#asked) {
      if (asked.member !== member) continue;
      if (nowUs < asked.atUs + RETRY_TIMEOUT_US) return;
      this.#asked.delete(id);
    }
    const id = this.#simulation.ask(member, this.#contestant.write(++this.#writes));
    if (id !== 0) this.#asked.set(id, { member, atUs: nowUs });
    this.#simulation.timer(this.#owner, nowUs + RETRY_TIMEOUT_US, member);
  }

  #onOutcome(id: number, outcome: unknown): void {
    const asked = this.#asked.get(id);
    if (asked === undefined) return;
    this.#asked.delete(id);
    const { nowUs, protocol } = this.#simulation;
    const isDone = protocol.answerOf(outcome).completion === 'ok';
    if (isDone) this.done.push({ askedUs: asked.atUs, answeredUs: nowUs });
    this.#simulation.timer(this.#owner, nowUs + (isDone ? this.#paceUs : PAUSE_US), asked.member);
  }
}
