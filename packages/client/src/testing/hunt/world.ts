/** Processes with a store each, which share one server in virtual time and are disturbed until the world is calm. */

import { withRecipes } from '../../recipes/index.ts';
import type { BasicStore, Change, Store } from '../../store/types.ts';
import type { Clock } from '../../support/clock.ts';
import { VirtualClock } from '../virtual-clock.ts';
import { type Fault, type VirtualProcess, VirtualServer } from '../virtual-server.ts';
import { VirtualConnection } from './connection.ts';

const PROCESSES = 3;
const FAULTS: readonly Fault[] = ['refused', 'lostAnswer', 'lateEffect'];
/** Mean time between two faults of one process, and of the server. */
const FAULT_EVERY_MS = 5_000;
const MAX_FAULT_MS = 8_000;
/** Longest time that a message travels, normally and in a slow process. */
const LATENCY_MS = 50;
const MAX_LATENCY_MS = 3_000;
const MAX_ELECTION_MS = 1_000;

/** A known mistake, as a change of what production code offers or uses. */
export interface Sabotage {
  /** Replaces calls below the recipes. */
  readonly basic?: (store: BasicStore, process: VirtualProcess) => Partial<BasicStore>;
  /** Replaces what the program calls. */
  readonly store?: (store: Store, basic: BasicStore, clock: Clock) => Partial<Store>;
}

/** Adds the recipes to a process's calls, with the injected bug. */
export function sabotagedStore(given: BasicStore, process: VirtualProcess, sabotage: Sabotage): Store {
  const { clock } = process;
  const changed = sabotage.basic?.(given, process);
  const basic = changed === undefined ? given : { ...withRecipes(given, clock), ...changed };
  const store = withRecipes(basic, clock);
  return { ...store, ...sabotage.store?.(store, basic, clock) };
}

export interface Client {
  readonly store: Store;
  /** Stands still while the process is paused. */
  readonly clock: Clock;
}

/** A promise that did not hold. */
export class BrokenPromise extends Error {
  readonly promise: string;

  constructor(promise: string, message: string) {
    super(message);
    this.promise = promise;
  }
}

export class World {
  readonly clock: VirtualClock;
  readonly clients: readonly Client[];
  /** Creation revisions of keys whose lease an operator has revoked. Their owners learn it a moment later. */
  readonly revoked = new Set<number>();
  /** Rejects with the first broken promise. */
  readonly broken: Promise<never>;
  readonly #server: VirtualServer;
  readonly #listeners: ((change: Change) => void)[] = [];
  readonly #calm = Promise.withResolvers<void>();
  readonly #broken = Promise.withResolvers<never>();
  #isCalm = false;
  /** Until then there is no leader. */
  #electedMs = 0;

  constructor(seed: number, sabotage: Sabotage) {
    this.clock = new VirtualClock(seed);
    this.#server = new VirtualServer(this.clock);
    this.broken = this.#broken.promise;
    this.broken.catch(() => undefined);
    const processes = Array.from({ length: PROCESSES }, () => this.#server.connect());
    const connections = processes.map((process) => new VirtualConnection(process));
    this.clients = processes.map((process, at) => ({
      clock: process.clock,
      store: sabotagedStore((connections[at] as VirtualConnection).store(), process, sabotage),
    }));
    for (const [at, process] of processes.entries()) {
      process.maxLatencyMs = LATENCY_MS;
      process.faultOf = () => this.#fault();
      void this.#disturb(process, connections[at] as VirtualConnection);
    }
    void this.#disturbServer(connections);
    void this.#observe();
  }

  get isCalm(): boolean {
    return this.#isCalm;
  }

  /** Resolves when no more faults happen. */
  get calm(): Promise<void> {
    return this.#calm.promise;
  }

  /** Ends the faults. */
  calmDown(): void {
    this.#isCalm = true;
    this.#calm.resolve();
  }

  get revision(): number {
    return this.#server.revision;
  }

  /** Number of the whole run so far: every command and when it was executed. */
  get hash(): string {
    return this.#server.hash.toString(16).padStart(8, '0');
  }

  /** Reports every change of the store, at once and in order. */
  onChange(listener: (change: Change) => void): void {
    this.#listeners.push(listener);
  }

  violate(promise: string, sentence: string): void {
    this.#broken.reject(new BrokenPromise(promise, sentence));
  }

  /** A random time below `maxMs`. */
  time(maxMs: number): number {
    return this.clock.random() * maxMs;
  }

  // ── faults ──────────────────────────────────────────────────────────────────────────────────────────────────

  #fault(): Fault {
    if (this.#isCalm) return 'none';
    if (this.clock.monotonicMs() < this.#electedMs) return 'refused';
    return this.clock.random() < 0.08 ? (FAULTS[Math.floor(this.clock.random() * FAULTS.length)] as Fault) : 'none';
  }

  async #disturb(process: VirtualProcess, connection: VirtualConnection): Promise<void> {
    const isOver = async (maxMs: number): Promise<boolean> => {
      await Promise.race([this.clock.sleep(this.time(maxMs)), this.calm]);
      return this.#isCalm;
    };
    while (!(await isOver(2 * FAULT_EVERY_MS))) {
      const kind = this.clock.random();
      if (kind < 0.3) {
        process.pause(this.time(MAX_FAULT_MS));
      } else if (kind < 0.6) {
        process.cut();
        await isOver(MAX_FAULT_MS);
        process.heal();
        connection.break();
      } else if (kind < 0.7) {
        connection.break();
      } else {
        // Slow until the next fault of this kind, so that a slow process is also paused or cut off.
        process.maxLatencyMs = process.maxLatencyMs === LATENCY_MS ? this.time(MAX_LATENCY_MS) : LATENCY_MS;
      }
    }
    process.maxLatencyMs = LATENCY_MS;
  }

  async #disturbServer(connections: readonly VirtualConnection[]): Promise<void> {
    for (;;) {
      await Promise.race([this.clock.sleep(this.time(FAULT_EVERY_MS)), this.calm]);
      if (this.#isCalm) return;
      const kind = this.clock.random();
      if (kind < 0.3) {
        this.#electedMs = this.clock.monotonicMs() + this.time(MAX_ELECTION_MS);
        this.#server.changeLeader();
        for (const connection of connections) connection.break();
      } else if (kind < 0.8) {
        // Keeps some of the history, as operators do.
        const revision = this.revision - Math.floor(this.time(20));
        if (revision > 0) this.#server.execute({ type: 'compact', revision });
      } else {
        this.#revoke();
      }
    }
  }

  /** Revokes the lease of any key. */
  #revoke(): void {
    const found = this.#server.query({ type: 'range', key: new Uint8Array([0]), rangeEnd: new Uint8Array([0]) });
    if (found.type === 'error' || found.response.type !== 'range') return;
    const leased = found.response.kvs.filter(({ lease }) => lease !== 0n);
    const chosen = leased[Math.floor(this.time(leased.length))];
    if (chosen === undefined) return;
    for (const { lease, createRevision } of leased) if (lease === chosen.lease) this.revoked.add(createRevision);
    this.#server.execute({ type: 'leaseRevoke', id: chosen.lease });
  }

  async #observe(): Promise<void> {
    const observer = new VirtualConnection(this.#server.connect()).store();
    for await (const change of observer.watch({ from: '\0' }, { from: 1, isBackground: true })) {
      for (const listener of this.#listeners) listener(change);
    }
  }
}
