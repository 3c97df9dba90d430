import { createTimeColumn, testFigures } from '@polder/test-support/committed-figures';
import { createEqualDistances, measure, RACK } from './measure.ts';

const THREE = { ...RACK, roundTripsMs: createEqualDistances(1), clientMs: 1 };
const ONE = { ...THREE, memberCount: 1 };
const DISTANT = { ...ONE, clientMs: 280 };
const WIDE = { ...ONE, bytesPerSecond: 12_500_000 };
const DISTANT_WIDE = { ...WIDE, clientMs: 280 };
const NARROW = { ...ONE, bytesPerSecond: 1_250_000 };
const NARROW_THREE = { ...NARROW, memberCount: 3 };
const AT_LEADER = { ...NARROW_THREE, clientMachine: 1 };
const AT_FOLLOWER = { ...NARROW_THREE, clientMachine: 2, contact: 2 };
/** The seed decides when these disks need several operations for one write, and that decides a single run. */
const SLOW_DISKS = { ...THREE, syncMs: 100, runs: 8 };

const puts = (calls, bytes, more) => ({ calls, bytes, ...more });
const patientPuts = (calls, bytes, more) => puts(calls, bytes, { timeout: '60s', besideSeconds: 10, ...more });
const reads = (calls, bytes, more) => ({ calls, bytes, isRead: true, ...more });

/** Each has a place and a load. */
const SITUATIONS = {
  'all: 3,000 small puts': [ONE, puts(3_000, 10)],
  'all: 3,000 small puts, distant, 1 s': [DISTANT, puts(3_000, 10, { timeout: '1s' })],
  'all: 500 puts of 100 kB, wide': [WIDE, puts(500, 100_000)],
  'all: 115 puts of 500 kB, wide (96 % of the time)': [WIDE, puts(115, 500_000)],
  'all: 160 puts of 500 kB, wide (too many)': [WIDE, puts(160, 500_000)],
  'all: 280 puts of 100 kB, wide, beside impatient puts': [WIDE, puts(280, 100_000, { impatientTimeout: '100ms' })],
  'all: 20 puts of 500 kB, wide, 1 s': [WIDE, puts(20, 500_000, { timeout: '1s' })],
  'all: 40 puts of 30 kB, distant, 2 s': [DISTANT, puts(40, 30_000, { timeout: '2s' })],
  'all: 100 puts of 50 kB, narrow': [NARROW, puts(100, 50_000)],
  'all: 300 puts of 50 kB, narrow (too many)': [NARROW, puts(300, 50_000)],
  'all: 300 puts of 50 kB, narrow, 15 s': [NARROW, puts(300, 50_000, { timeout: '15s' })],
  'all: 90 puts of 50 kB at the leader, narrow': [AT_LEADER, puts(90, 50_000)],
  'all: 70 puts of 50 kB at a follower, narrow': [AT_FOLLOWER, puts(70, 50_000)],
  'all: 300 puts of 50 kB at the leader, narrow, 20 s': [
    AT_LEADER,
    puts(300, 50_000, { timeout: '20s', isEmbedded: true }),
  ],
  'all: 300 puts of 50 kB at a follower, narrow, 20 s': [AT_FOLLOWER, puts(300, 50_000, { timeout: '20s' })],
  'all: 200 puts of 1 kB, distant members, 1 s': [
    { ...THREE, clientMachine: 2, roundTripsMs: createEqualDistances(70) },
    puts(200, 1_000, { timeout: '1s', isEmbedded: true }),
  ],
  'all: 200 puts of 10 kB, slow disks': [SLOW_DISKS, puts(200, 10_000)],
  'all: 5,000 small reads, distant, 1 s': [DISTANT, reads(5_000, 10, { timeout: '1s' })],
  'all: 100 reads of 50 kB, narrow': [NARROW, reads(100, 50_000)],
  'bounded: 64 callers, puts of 50 kB at the leader, narrow': [
    AT_LEADER,
    puts(200, 50_000, { callers: 64, isEmbedded: true }),
  ],
  'bounded: 80 callers, puts of 50 kB at a follower, narrow': [AT_FOLLOWER, puts(240, 50_000, { callers: 80 })],
  'bounded: 100 callers, puts of 50 kB, narrow': [NARROW, puts(300, 50_000, { callers: 100 })],
  'bounded: 16 callers, puts of 50 kB at the leader, narrow, 1 s': [
    AT_LEADER,
    puts(100, 50_000, { callers: 16, timeout: '1s' }),
  ],
  'bounded: 16 callers, puts of 10 kB, distant, 500 ms': [
    DISTANT,
    puts(128, 10_000, { callers: 16, timeout: '500ms' }),
  ],
  'bounded: 64 callers, reads of 50 kB, narrow': [NARROW, reads(200, 50_000, { callers: 64 })],
  'outage: 2,500 small reads, cut off for 6 s, 10 s': [
    ONE,
    reads(2_500, 10, { timeout: '10s', outage: { machine: 4, ms: 6_000 } }),
  ],
  'outage: 2,500 small puts, member paused for 3 s': [
    ONE,
    puts(2_500, 10, { outage: { machine: 1, ms: 3_000, isPause: true } }),
  ],
  'outage: 200 puts of 10 kB, leader cut off': [
    { ...THREE, contact: 2 },
    puts(200, 10_000, { outage: { machine: 1, ms: 4_000 } }),
  ],
  'lasting: 40 puts/s of 50 kB, narrow client link': [NARROW, puts(560, 50_000, { perSecond: 40 })],
  'lasting: 80 puts/s of 50 kB at a follower, narrow, 4 s': [
    AT_FOLLOWER,
    puts(800, 50_000, { perSecond: 80, timeout: '4s' }),
  ],
  'lasting: 50 puts/s of 50 kB at the leader, narrow': [
    AT_LEADER,
    puts(700, 50_000, { perSecond: 50, isEmbedded: true }),
  ],
  'lasting: 60 puts/s of 50 kB at three members, narrow': [
    NARROW_THREE,
    puts(900, 50_000, { perSecond: 60, contacts: [1, 2, 3] }),
  ],
  'lasting: 5,000 small reads/s, very distant, 1.5 s': [
    { ...ONE, clientMs: 600 },
    reads(15_000, 10, { perSecond: 5_000, timeout: '1500ms' }),
  ],
  'first: 40 puts of 100 kB, distant, wide': [DISTANT_WIDE, puts(40, 100_000, { isFirst: true })],
  'first: 12 puts of 100 kB, distant, wide, 2 s': [DISTANT_WIDE, puts(12, 100_000, { isFirst: true, timeout: '2s' })],
  'first: 150 puts of 100 kB, 70 ms away, wide': [{ ...WIDE, clientMs: 70 }, puts(150, 100_000, { isFirst: true })],
  'first: 25 puts of 100 kB, 70 ms away, wide, 1 s': [
    { ...WIDE, clientMs: 70 },
    puts(25, 100_000, { isFirst: true, timeout: '1s' }),
  ],
  'first: 300 puts of 50 kB, narrow (too many)': [NARROW, puts(300, 50_000, { isFirst: true })],
  'outage: 20 puts/s of 100 kB, member paused for 6 s': [
    { ...THREE, contact: 2 },
    puts(120, 100_000, { perSecond: 20, outage: { machine: 2, ms: 6_000, isPause: true } }),
  ],
  'import: 300 puts of 50 kB, embedded in the leader, narrow, 60 s': [
    AT_LEADER,
    patientPuts(300, 50_000, { isEmbedded: true }),
  ],
  'import: 300 puts of 50 kB, embedded in a follower, narrow, 60 s': [
    AT_FOLLOWER,
    patientPuts(300, 50_000, { isEmbedded: true }),
  ],
  'import: 300 puts of 50 kB at the leader, narrow, 60 s': [AT_LEADER, patientPuts(300, 50_000)],
  'import: 150 puts of 50 kB at a follower, narrow, 60 s': [AT_FOLLOWER, patientPuts(150, 50_000)],
  'import: 150 puts of 50 kB, narrow client link, 60 s': [NARROW, patientPuts(150, 50_000)],
  'import: 2,000 puts of 200 bytes at the leader, 0.4 Mbit/s, 60 s': [
    { ...AT_LEADER, bytesPerSecond: 50_000 },
    patientPuts(2_000, 200),
  ],
  'import: 200 callers, puts of 50 kB, embedded in the leader, narrow, 60 s': [
    AT_LEADER,
    patientPuts(400, 50_000, { callers: 200, isEmbedded: true }),
  ],
  'first: 200 puts of 10 kB, slow disks': [SLOW_DISKS, puts(200, 10_000, { isFirst: true })],
  'all: 200 puts of 10 kB at a follower, slow disks': [{ ...SLOW_DISKS, contact: 2 }, puts(200, 10_000)],
  'all: 200 puts of 50 kB, one slow disk': [{ ...ONE, syncMs: 100 }, puts(200, 50_000)],
  'bounded: 128 callers, puts of 50 kB, one slow disk': [{ ...ONE, syncMs: 100 }, puts(800, 50_000, { callers: 128 })],
  'bounded: 64 callers, puts of 50 kB, slow disks, 20 s': [
    { ...THREE, syncMs: 100 },
    puts(300, 50_000, { callers: 64, timeout: '20s' }),
  ],
  'bounded: 128 callers, puts of 50 kB, distant members': [
    { ...THREE, roundTripsMs: createEqualDistances(70) },
    puts(400, 50_000, { callers: 128 }),
  ],
  'lasting: 25 puts/s of 8 kB at two followers, 0.8 Mbit/s': [
    { ...AT_FOLLOWER, bytesPerSecond: 100_000 },
    puts(1_000, 8_000, { perSecond: 25, contacts: [2, 3] }),
  ],
  'outage: 70 puts of 100 kB, member paused for 4 s': [
    ONE,
    puts(70, 100_000, { outage: { machine: 1, ms: 4_000, isPause: true } }),
  ],
  'outage: 50 puts of 100 kB, wide, cut off for 3 s': [WIDE, puts(50, 100_000, { outage: { machine: 4, ms: 3_000 } })],
  'outage: 1,500 puts of 1 kB, member paused for 4.5 s': [
    ONE,
    puts(1_500, 1_000, { outage: { machine: 1, ms: 4_500, isPause: true } }),
  ],
  'outage: 40 puts of 10 kB beside impatient puts, cut off for 8 s, 10 s': [
    ONE,
    puts(40, 10_000, { timeout: '10s', impatientTimeout: '3s', outage: { machine: 4, ms: 8_000, isNoticed: true } }),
  ],
  'outage: 100 puts of 100 kB beside impatient puts, member paused for 7 s, 10 s': [
    ONE,
    puts(100, 100_000, { timeout: '10s', impatientTimeout: '5s', outage: { machine: 1, ms: 7_000, isPause: true } }),
  ],
  'outage: 100 puts of 100 kB beside impatient puts, member paused for 3 s, 4 s': [
    ONE,
    puts(100, 100_000, { timeout: '4s', impatientTimeout: '1.5s', outage: { machine: 1, ms: 3_000, isPause: true } }),
  ],
  'proxy: 10 puts of 200 kB, distant': [{ ...DISTANT, hasProxy: true }, puts(10, 200_000)],
  'proxy: 100 puts of 200 kB, 20 ms away': [{ ...ONE, clientMs: 20, hasProxy: true }, puts(100, 200_000)],
  'proxy: 25 puts of 200 kB, narrow': [{ ...NARROW, hasProxy: true }, puts(25, 200_000)],
  'proxy: 60 puts of 200 kB, narrow (too many)': [{ ...NARROW, hasProxy: true }, puts(60, 200_000)],
};

/** A count varies by about its square root when unrelated code draws other random numbers. Zero must stay zero. */
const COUNT = { findLimit: (committed) => committed + 2 * Math.sqrt(committed) };

testFigures('calls do no worse than the table says', {
  page: new URL('calls.md', import.meta.url),
  columns: { failed: COUNT, unknown: COUNT, 'failed beside': COUNT, ms: createTimeColumn(1.2, 50) },
  situations: Object.entries(SITUATIONS),
  async measure([place, load]) {
    const sums = {};
    for (let seed = 1; seed <= (place.runs ?? 1); seed++)
      for (const [column, figure] of Object.entries(await measure(place, load, seed)))
        sums[column] = figure === undefined ? figure : (sums[column] ?? 0) + figure;
    return sums;
  },
});
