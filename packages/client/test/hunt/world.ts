/** Client processes that share one server in virtual time, with faults injected until the fault phase ends. */

import { withRecipes } from '../../src/connect/with-recipes.ts';
import type { BasicStore, Change, Store } from '../../src/store/types.ts';
import type { Clock } from '../../src/support/clock.ts';
import { type Fault, type VirtualProcess, VirtualServer } from '../virtual-server.ts';
import { VirtualConnection } from './connection.ts';
import type { Environment, HostClock } from './environment.ts';

const PROCESSES = 3;
const FAULTS: readonly Fault[] = ['refused', 'lostResponse', 'delayedRequest'];
/** Mean time between faults, for each process and for the server. */
const FAULT_INTERVAL_MS = 5_000;
const MAX_FAULT_MS = 8_000;
/** The maximum message latency of a normal process and of a slow one. */
const NORMAL_LATENCY_MS = 50;
const SLOW_LATENCY_MS = 3_000;
const MAX_ELECTION_MS = 1_000;

/** An injected bug, which replaces parts of what production code uses or exposes. */
export interface BugInjection {
  /** Overrides the basic calls that the recipes (such as locks and elections) are built on. */
  readonly overrideBasicStore?: (store: BasicStore, process: VirtualProcess) => Partial<BasicStore>;
  /** Overrides methods of the store that the workload uses. */
  readonly overrideStore?: (store: Store, basic: BasicStore, clock: Clock) => Partial<Store>;
}

/** Builds a full store from a process's basic calls, with the bug injected. */
export function storeWithBug(baseStore: BasicStore, process: VirtualProcess, injection: BugInjection): Store {
  const { clock } = process;
  const overrides = injection.overrideBasicStore?.(baseStore, process);
  const basic = overrides === undefined ? baseStore : { ...withRecipes(baseStore, clock), ...overrides };
  const store = withRecipes(basic, clock);
  return { ...store, ...injection.overrideStore?.(store, basic, clock) };
}

export interface Client {
  readonly store: Store;
  /** The process's clock, which stops while the process is paused. */
  readonly clock: Clock;
}

export class World {
  readonly clock: HostClock;
  readonly clients: readonly Client[];
  /**
   * The create revisions of keys whose lease an operator has revoked. Their owners notice this only
   * after a delay.
   */
  readonly revokedKeys = new Set<number>();
  readonly #environment: Environment;
  readonly #server: VirtualServer;
  readonly #listeners: ((change: Change) => void)[] = [];
  readonly #faultsEnded = Promise.withResolvers<void>();
  #haveFaultsEnded = false;
  #leaderlessUntilMs = 0;

  constructor(environment: Environment, injection: BugInjection) {
    this.#environment = environment;
    this.clock = environment.clock;
    this.#server = new VirtualServer(this.clock);
    const processes = Array.from({ length: PROCESSES }, () => this.#server.connect());
    const connections = processes.map((process) => new VirtualConnection(process));
    this.clients = processes.map((process, index) => ({
      clock: process.clock,
      store: storeWithBug((connections[index] as VirtualConnection).createStore(), process, injection),
    }));
    for (const [index, process] of processes.entries()) {
      process.maxLatencyMs = NORMAL_LATENCY_MS;
      process.chooseFault = () => this.#chooseFault();
      void this.#injectClientFaults(process, connections[index] as VirtualConnection);
    }
    void this.#injectServerFaults(connections);
    void this.#observe();
  }

  get haveFaultsEnded(): boolean {
    return this.#haveFaultsEnded;
  }

  /** Resolves when the fault phase has ended. */
  get faultsEnded(): Promise<void> {
    return this.#faultsEnded.promise;
  }

  /** Ends the fault phase. */
  endFaults(): void {
    this.#haveFaultsEnded = true;
    this.#faultsEnded.resolve();
  }

  get revision(): number {
    return this.#server.revision;
  }

  /** Reports every change of the store, immediately and in order. */
  onChange(listener: (change: Change) => void): void {
    this.#listeners.push(listener);
  }

  violate(invariant: string, message: string): void {
    this.#environment.violate(invariant, message);
  }

  /** Returns a random number below `max`. */
  randomBelow(max: number): number {
    return this.clock.random() * max;
  }

  // ── faults ──────────────────────────────────────────────────────────────────────────────────────────────────

  #chooseFault(): Fault {
    if (this.#haveFaultsEnded) return 'none';
    if (this.clock.monotonicMs() < this.#leaderlessUntilMs) return 'refused';
    return this.clock.random() < 0.08 ? (FAULTS[Math.floor(this.clock.random() * FAULTS.length)] as Fault) : 'none';
  }

  async #injectClientFaults(process: VirtualProcess, connection: VirtualConnection): Promise<void> {
    // Waits a random time of up to `maxMs`, and resolves with whether the fault phase has ended.
    const sleepUnlessFaultsEnd = async (maxMs: number): Promise<boolean> => {
      await Promise.race([this.clock.sleep(this.randomBelow(maxMs)), this.faultsEnded]);
      return this.#haveFaultsEnded;
    };
    while (!(await sleepUnlessFaultsEnd(2 * FAULT_INTERVAL_MS))) {
      const roll = this.clock.random();
      if (roll < 0.3) {
        process.pause(this.randomBelow(MAX_FAULT_MS));
      } else if (roll < 0.6) {
        process.partition();
        await sleepUnlessFaultsEnd(MAX_FAULT_MS);
        process.heal();
        connection.breakStreams();
      } else if (roll < 0.7) {
        connection.breakStreams();
      } else {
        // The process stays slow until the next fault of this kind, so that slowness overlaps with pauses and
        // partitions.
        process.maxLatencyMs =
          process.maxLatencyMs === NORMAL_LATENCY_MS ? this.randomBelow(SLOW_LATENCY_MS) : NORMAL_LATENCY_MS;
      }
    }
    process.maxLatencyMs = NORMAL_LATENCY_MS;
  }

  async #injectServerFaults(connections: readonly VirtualConnection[]): Promise<void> {
    for (;;) {
      await Promise.race([this.clock.sleep(this.randomBelow(FAULT_INTERVAL_MS)), this.faultsEnded]);
      if (this.#haveFaultsEnded) return;
      const roll = this.clock.random();
      if (roll < 0.3) {
        this.#leaderlessUntilMs = this.clock.monotonicMs() + this.randomBelow(MAX_ELECTION_MS);
        this.#server.changeLeader();
        for (const connection of connections) connection.breakStreams();
      } else if (roll < 0.8) {
        // Compact, but keep some recent revisions, as an operator would.
        const revision = this.revision - Math.floor(this.randomBelow(20));
        if (revision > 0) this.#server.execute({ type: 'compact', revision });
      } else {
        this.#revokeRandomLease();
      }
    }
  }

  /** Revokes the lease of a random key. */
  #revokeRandomLease(): void {
    const result = this.#server.query({ type: 'range', key: new Uint8Array([0]), rangeEnd: new Uint8Array([0]) });
    if (result.type === 'error' || result.response.type !== 'range') return;
    const leasedEntries = result.response.kvs.filter(({ lease }) => lease !== 0n);
    const victim = leasedEntries[Math.floor(this.randomBelow(leasedEntries.length))];
    if (victim === undefined) return;
    for (const { lease, createRevision } of leasedEntries)
      if (lease === victim.lease) this.revokedKeys.add(createRevision);
    this.#server.execute({ type: 'leaseRevoke', id: victim.lease });
  }

  async #observe(): Promise<void> {
    const observer = new VirtualConnection(this.#server.connect()).createStore();
    for await (const change of observer.watch({ from: '\0' }, { from: 1, isBackground: true })) {
      for (const listener of this.#listeners) listener(change);
    }
  }
}
