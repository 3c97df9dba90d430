import { testFigures } from '@polder/test-support/committed-figures';
import { LOCAL_MS, measure, RACK } from './measure.ts';

/** The round trips between the members' sites. */
const REGIONS_MS = [
  [LOCAL_MS, 12, 70],
  [12, LOCAL_MS, 70],
  [70, 70, LOCAL_MS],
];

const PLACES = {
  'one member': { ...RACK, memberCount: 1, syncMs: 20 },
  rack: RACK,
  regions: { ...RACK, roundTripsMs: REGIONS_MS },
  'far region': { ...RACK, roundTripsMs: REGIONS_MS, contact: 3 },
  // A narrow link of the clients' own would pace them, and so spare the members' links.
  '10 Mbit/s': { ...RACK, bytesPerSecond: 1_250_000, clientMachine: 1 },
};

const WORK_BY_PLACE = {
  'one member': ['put, then read', 'bursts of puts'],
  rack: [
    'nothing',
    'puts',
    'bursts of puts',
    'small import',
    'lock',
    'burst of transactions',
    'transactions beside slow ones',
    'jobs, concurrency 1',
    'jobs, concurrency 10',
  ],
  regions: [
    'put, then read',
    'bursts of strong writes',
    'lock',
    'burst of transactions',
    'transactions beside slow ones',
  ],
  'far region': ['put, then read', 'bursts of puts'],
  '10 Mbit/s': ['bursts of puts', 'large import'],
};

const COST = { findLimit: (committed) => 1.1 * committed };

testFigures('ordinary use costs no more than the table says', {
  page: new URL('README.md', import.meta.url),
  columns: {
    failed: { findLimit: (committed) => committed },
    'median ms': COST,
    'longest ms': COST,
    requests: COST,
    'peer messages': COST,
    syncs: COST,
    workers: { findLimit: (committed) => 0.9 * committed, isMoreBetter: true },
  },
  situations: Object.entries(WORK_BY_PLACE).flatMap(([place, works]) =>
    works.map((work) => [`${place}: ${work}`, { place, work }]),
  ),
  async measure({ place, work }) {
    const figures = Object.entries(await measure(PLACES[place], work));
    return Object.fromEntries(figures.map(([column, figure]) => [column, figure && Number(figure.toPrecision(3))]));
  },
});
