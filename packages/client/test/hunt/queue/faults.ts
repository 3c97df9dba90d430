/** Injects network, process and server faults during the fault phase. */
import type { Fault } from '../../virtual-server.ts';
import type { FaultType } from './settings.ts';
import type { ClientProcess, Simulation } from './simulation.ts';

const REQUEST_FAULTS: readonly Fault[] = [
  'refused',
  'lostResponse',
  'lostResponse',
  'delayedRequest',
  'delayedRequest',
  'lostRequest',
];
/** Upper bound on the mean time between faults, for each process and for the server. */
const MAX_FAULT_INTERVAL_MS = 2_500;
const MAX_FAULT_DURATION_MS = 6_000;
const MAX_LATENCY_MS = 1_000;
const MAX_ELECTION_MS = 1_000;
/**
 * The time allowed for the effects of faults to end. It covers both a delayed request (3 s) and the client's longest
 * backoff (2 s).
 */
const RECOVERY_MS = 3_000;
const POLL_MS = 500;

export class FaultInjector {
  readonly #simulation: Simulation;
  readonly #stopController = new AbortController();
  readonly #requestFaultRate: number;
  readonly #faultIntervalMs: number;
  readonly #targets: ClientProcess[] = [];
  #leaderlessUntilMs = 0;

  /** Injects faults into existing and future processes until `end` is called. */
  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.#faultIntervalMs = Math.min(MAX_FAULT_INTERVAL_MS, simulation.settings.faultPhaseMs / 3);
    this.#requestFaultRate = this.#isEnabled('requests') ? simulation.random.pick([0.03, 0.1, 0.25]) : 0;
    for (const process of simulation.processes) this.#attach(process);
    simulation.onSpawn = (process) => this.#attach(process);
    simulation.runInBackground(this.#injectServerFaults());
  }

  /**
   * Stops injecting faults. Resolves once `pendingCalls` has settled, the faults' effects are over, and the affected leases
   * have expired.
   */
  async end(pendingCalls: Promise<unknown>): Promise<void> {
    const { clock, settings } = this.#simulation;
    this.#stopController.abort();
    this.#simulation.onSpawn = () => undefined;
    this.#simulation.log('no more faults are injected');
    await pendingCalls;
    do await clock.sleep(POLL_MS);
    while (this.#targets.some(({ host }) => host.isImpaired && !host.isKilled));
    await clock.sleep(RECOVERY_MS + settings.ttlMs);
    for (const process of this.#targets) if (!process.host.isKilled) process.faultyUntilMs = this.#simulation.nowMs;
  }

  #isEnabled(type: FaultType): boolean {
    return this.#simulation.settings.faults.includes(type);
  }

  #attach(process: ClientProcess): void {
    const { random } = this.#simulation;
    // Some processes get no faults, so that the checkers can be strict with them. That is impossible if elections are
    // enabled, because an election affects every process.
    if (!this.#isEnabled('elections') && random.chance(0.25)) return;
    this.#targets.push(process);
    process.faultyUntilMs = Number.POSITIVE_INFINITY;
    process.host.chooseFault = () => {
      if (this.#stopController.signal.aborted) return 'none';
      if (this.#simulation.nowMs < this.#leaderlessUntilMs) return 'refused';
      return random.chance(this.#requestFaultRate) ? random.pick(REQUEST_FAULTS) : 'none';
    };
    this.#simulation.runInBackground(this.#injectProcessFaults(process));
  }

  /** Resolves with false if the fault phase has ended meanwhile. */
  async #sleepRandomly(maxMs: number): Promise<boolean> {
    const { clock, random } = this.#simulation;
    await clock.sleep(random.between(1, maxMs), this.#stopController.signal);
    return !this.#stopController.signal.aborted;
  }

  async #injectProcessFaults(process: ClientProcess): Promise<void> {
    const simulation = this.#simulation;
    const { random, settings } = simulation;
    const { host, name } = process;
    while ((await this.#sleepRandomly(2 * this.#faultIntervalMs)) && !host.isKilled) {
      const type = random.pick(settings.faults);
      if (type === 'pauses') {
        const ms = random.between(1, MAX_FAULT_DURATION_MS);
        simulation.log(`${name} is paused for ${ms} ms`);
        host.pause(ms);
      } else if (type === 'partitions') {
        simulation.log(`${name} is cut off`);
        host.partition();
        await this.#sleepRandomly(MAX_FAULT_DURATION_MS);
        simulation.log(`${name} is connected again`);
        host.heal();
        process.connection?.breakStreams();
      } else if (type === 'latency') {
        const isSlow = host.maxLatencyMs !== settings.maxLatencyMs;
        host.maxLatencyMs = isSlow ? settings.maxLatencyMs : random.between(100, MAX_LATENCY_MS);
        simulation.log(`messages of ${name} take up to ${host.maxLatencyMs} ms`);
      } else if (type === 'revocations') {
        this.#revokeLease(process);
      }
    }
    host.maxLatencyMs = settings.maxLatencyMs;
  }

  #revokeLease(process: ClientProcess): void {
    const lease = process.leases.at(-1);
    if (lease === undefined) return;
    if (this.#simulation.server.execute({ type: 'leaseRevoke', id: lease.id }).type === 'error') return;
    this.#simulation.log(`the lease of ${process.name} is revoked`);
    process.revokedLease = lease;
  }

  async #injectServerFaults(): Promise<void> {
    const simulation = this.#simulation;
    const { random, server } = simulation;
    while (await this.#sleepRandomly(this.#faultIntervalMs)) {
      if (this.#isEnabled('elections') && random.chance(0.3)) {
        simulation.log('the leader changes');
        this.#leaderlessUntilMs = simulation.nowMs + random.between(0, MAX_ELECTION_MS);
        server.changeLeader();
        for (const { connection } of simulation.processes) connection?.breakStreams();
      } else if (this.#isEnabled('compactions')) {
        const revision = server.revision - random.pick([0, 0, 3, 20]);
        if (revision > 0) server.execute({ type: 'compact', revision });
      }
    }
  }
}
