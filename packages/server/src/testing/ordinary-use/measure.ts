/** Runs one kind of work in one place in the simulator, and returns what it has cost. */
import { applyFault, NORMAL_NETWORK } from '@polder/core/simulator';
import { play, program, seconds } from '@polder/testing';
import { findOracle, Oracle, WITHOUT_ROUNDS, withOracle } from '../hunt/oracle.ts';

const LOCAL_MS = 0.4;
/** The round trips between the members' sites. */
const RACK_MS = Array(3).fill(Array(3).fill(LOCAL_MS));
const REGIONS_MS = [
  [LOCAL_MS, 12, 70],
  [12, LOCAL_MS, 70],
  [70, 70, LOCAL_MS],
];

/** Member 1 leads. The clients connect to the member `contact`, and the fourth machine stands beside that member. */
const RACK = { memberCount: 3, syncMs: 1, contact: 1, clientMachine: 4, bytesPerSecond: 0, roundTripsMs: RACK_MS };
const PLACES = {
  'one member': { ...RACK, memberCount: 1, syncMs: 20 },
  rack: RACK,
  regions: { ...RACK, roundTripsMs: REGIONS_MS },
  'far region': { ...RACK, roundTripsMs: REGIONS_MS, contact: 3 },
  // A narrow link of the clients' own would pace them, and so spare the members' links.
  '10 Mbit/s': { ...RACK, bytesPerSecond: 1_250_000, clientMachine: 1 },
};

/** Collects what the simulated programs report between `begin` and `end`. */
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
    applyFault(this.simulation, { type: 'weather', weather: { ...NORMAL_NETWORK, bytesPerSecond } });
    this.isPlaced = true;
  }

  /** Forgets the warm-up, except for its failures. */
  begin() {
    this.latenciesMs = [];
    this.counts = { requests: 0, messages: 0, syncs: 0 };
    this.workers = new Set();
  }

  end(operationCount = this.latenciesMs.length) {
    const sorted = this.latenciesMs.toSorted((a, b) => a - b);
    this.figures = {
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
function createHardware({ roundTripsMs, contact, syncMs }) {
  const placeOf = [0, 1, 2, contact - 1];
  const toLatency = (ms) => ({ type: 'uniform', minUs: ms * 500, maxUs: ms * 500 });
  const between = roundTripsMs.map((row) => row.map(toLatency));
  return {
    latency: { type: 'links', placeOf, between },
    diskSpeed: { minLatencyUs: syncMs * 1_000, maxLatencyUs: syncMs * 1_000 },
  };
}

const machines = await program(new URL('machine-program.ts', import.meta.url), {
  members: 4,
  operation: () => null,
});

export async function measure(place, work) {
  const create = (simulation) => new Meter(simulation, { ...PLACES[place], work });
  const options = { name: 'ordinary-use', faultPhaseUs: 1, ...WITHOUT_ROUNDS, ...createHardware(PLACES[place]) };
  const scenario = withOracle(machines, create, options).eventually('the work is done', {
    withinUs: seconds(300),
    holds: () => findOracle().figures !== null,
  });
  const { violation } = await play(scenario, 1);
  if (violation !== null) throw new Error(`${place}, ${work}: ${JSON.stringify(violation)}`);
  return findOracle().figures;
}
