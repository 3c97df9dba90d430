/** Client processes that share one server in virtual time. Some of them suffer from a condition that never ends. */
import type { Store } from '../../../src/store/types.ts';
import { type VirtualProcess, VirtualServer } from '../../virtual-server.ts';
import { applyCondition, type Condition, randomCondition } from '../conditions.ts';
import { VirtualConnection } from '../connection.ts';
import type { Environment, HostClock } from '../environment.ts';
import { Random } from '../queue/random.ts';
import { type BugInjection, storeWithBug } from '../world.ts';

const NORMAL_LATENCY_MS = 5;
const PROCESSES = 3;

export interface Client {
  readonly name: string;
  readonly store: Store;
  readonly process: VirtualProcess;
}

export class Fleet {
  readonly clock: HostClock;
  readonly random: Random;
  readonly server: VirtualServer;
  readonly #condition: Condition;
  readonly #environment: Environment;
  readonly #injection: BugInjection;

  constructor(environment: Environment, injection: BugInjection) {
    this.#environment = environment;
    this.#injection = injection;
    this.clock = environment.clock;
    this.random = new Random(this.clock);
    this.server = new VirtualServer(this.clock);
    this.#condition = randomCondition(this.random, PROCESSES);
  }

  get nowMs(): number {
    return this.clock.monotonicMs();
  }

  startClients(): Client[] {
    return Array.from({ length: PROCESSES }, (_, index) => {
      const process = this.server.connect();
      process.maxLatencyMs = NORMAL_LATENCY_MS;
      applyCondition(this.#condition, process, index, this.random);
      const store = storeWithBug(new VirtualConnection(process).createStore(), process, this.#injection);
      return { name: `process ${index}`, store, process };
    });
  }

  kill({ name, process }: Client): void {
    this.#environment.log(`${name} is killed`);
    process.kill();
  }

  violate(invariant: string, message: string): void {
    this.#environment.violate(invariant, `${message}, with ${JSON.stringify(this.#condition)}`);
  }

  /** Violates `invariant` unless `work` settles within `ms`. */
  async expectWithin<T>(ms: number, invariant: string, expectation: string, work: Promise<T>): Promise<T> {
    const cancel = this.clock.setTimer(ms, () => this.violate(invariant, `expected within ${ms} ms: ${expectation}`));
    return work.finally(cancel);
  }

  /** Violates `invariant` unless `isMet` becomes true within `ms`. */
  waitUntil(ms: number, invariant: string, expectation: string, isMet: () => boolean): Promise<void> {
    const poll = async (): Promise<void> => {
      while (!isMet()) await this.clock.sleep(250);
    };
    return this.expectWithin(ms, invariant, expectation, poll());
  }
}
