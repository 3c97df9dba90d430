/** Runs one kind of work in one place in the simulator, and returns what it has cost. */
import { applyFault, NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { play, program, seconds } from '@polder/testing';
import { findOracle, Oracle, WITHOUT_ROUNDS, withOracle } from '../hunt/oracle.ts';

export const LOCAL_MS = 0.4;

/** Returns the round trips between three sites that are equally far apart. */
export const createEqualDistances = (ms) => [0, 1, 2].map((a) => [0, 1, 2].map((b) => (a === b ? LOCAL_MS : ms)));

/**
 * Member 1 leads. The clients connect to the member `contact`. The fourth machine stands beside that member, unless
 * `clientMs` is its round trip to all members.
 */
export const RACK = {
  memberCount: 3,
  syncMs: 1,
  contact: 1,
  clientMachine: 4,
  bytesPerSecond: 0,
  roundTripsMs: createEqualDistances(LOCAL_MS),
};

/** Collects what the simulated programs report after `begin`. */
class Meter extends Oracle {
  failedCount = 0;
  isPlaced = false;
  figures = null;

  constructor(simulation, config) {
    super(simulation, { faultPhaseUs: 0 });
    this.config = config;
    this.begin();
  }

  onPlaced() {
    const { bytesPerSecond } = this.config;
    this.applyFault({ type: 'weather', weather: { ...NORMAL_NETWORK, bytesPerSecond } });
    this.isPlaced = true;
  }

  applyFault(fault) {
    applyFault(this.simulation, fault);
  }

  /** Forgets the warm-up, except for its failures. */
  begin() {
    this.latenciesMs = [];
    this.counts = { requests: 0, messages: 0, syncs: 0 };
    this.workers = new Set();
  }

  getCosts(operationCount = this.latenciesMs.length) {
    const sorted = this.latenciesMs.toSorted((a, b) => a - b);
    return {
      failed: this.failedCount,
      'median ms': sorted[sorted.length >> 1],
      'longest ms': sorted.at(-1),
      requests: this.counts.requests / operationCount,
      'peer messages': this.counts.messages / operationCount,
      syncs: this.counts.syncs / operationCount,
      workers: this.workers.size || undefined,
    };
  }
}

/** Delays are constant, so that a figure does not depend on how many random numbers the code has drawn. */
function createHardware({ roundTripsMs, contact, clientMs, syncMs }) {
  const placeOf = [0, 1, 2, 3];
  const toClientsMs = roundTripsMs[contact - 1].map((ms) => clientMs ?? ms);
  const rowsMs = [...roundTripsMs.map((row, site) => [...row, toClientsMs[site]]), [...toClientsMs, LOCAL_MS]];
  const toLatency = (ms) => ({ type: 'uniform', minUs: ms * 500, maxUs: ms * 500 });
  const between = rowsMs.map((row) => row.map(toLatency));
  return {
    latency: { type: 'links', placeOf, between },
    diskSpeed: { minLatencyUs: syncMs * 1_000, maxLatencyUs: syncMs * 1_000 },
  };
}

const machines = await program(new URL('machine-program.ts', import.meta.url), {
  members: 4,
  operation: () => null,
});

/** `work` is the name of a workload, or the load of a sweep. */
export async function measure(place, work, seed = 1) {
  const create = (simulation) => new Meter(simulation, { ...place, work });
  const options = { name: 'ordinary-use', faultPhaseUs: 1, ...WITHOUT_ROUNDS, ...createHardware(place) };
  const scenario = withOracle(machines, create, options).eventually('the work is done', {
    withinUs: seconds(300),
    holds: () => findOracle().figures !== null,
  });
  const { violation } = await play(scenario, seed);
  if (violation !== null) throw new Error(JSON.stringify(violation));
  return findOracle().figures;
}
