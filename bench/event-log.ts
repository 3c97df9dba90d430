/**
 * Benchmarks a log of a million events. Measures load time, memory use, and the time of each kind of query on random
 * events.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { randomAt, scaleRandom } from '@polder/core';
import {
  type EventLog,
  EventRecorder,
  formatShiViz,
  readShiViz,
  shiVizHeader,
  type VectorClock,
} from '@polder/core/clocks';

const EVENTS = 1_000_000;
const PROCESSES = 10;
const KEYS = 1_000;
const MAX_IN_FLIGHT = 50;
const QUERIES = 200_000;
const SEED = 1;

export interface EventLogReport {
  readonly events: number;
  readonly processes: number;
  readonly fileMb: number;
  /** Time to record an event and format its lines in memory. */
  readonly recordUs: number;
  /** Time to parse and validate the file. */
  readonly loadSeconds: number;
  /** Memory used by the log's typed arrays. */
  readonly columnsMb: number;
  /** Heap memory used by the log's strings. It excludes the file's text, which those strings keep alive. */
  readonly heapMb: number;
  readonly happensBeforeNs: number;
  /** Time to count the events in an event's causal past. */
  readonly pastCountNs: number;
  readonly futureCountNs: number;
  readonly concurrentCountNs: number;
}

/**
 * Generates the log. Half of the events are local; the rest are sends and receives, with up to 50 messages in flight.
 */
function generateLog(): string {
  const lines: string[] = [shiVizHeader('polder')];
  const recorders = Array.from({ length: PROCESSES }, (_, i) => {
    return new EventRecorder({ process: `node-${i}`, sink: (event) => lines.push(formatShiViz(event, 'polder')) });
  });
  const inFlight: VectorClock[] = [];
  for (let i = 0; lines.length <= EVENTS; i++) {
    const randomBelow = (stream: number, bound: number): number => scaleRandom(randomAt(SEED, stream, 0, i), bound);
    const recorder = recorders[randomBelow(1, PROCESSES)] as EventRecorder;
    const choice = randomBelow(2, 4);
    if (choice < 2) recorder.local('does some work', { key: `key-${randomBelow(3, KEYS)}` });
    else if (choice === 2 && inFlight.length < MAX_IN_FLIGHT) inFlight.push(recorder.send('asks for something').clock);
    else if (inFlight.length > 0) {
      const [clock = null] = inFlight.splice(randomBelow(4, inFlight.length), 1);
      recorder.receive(clock, 'hears of it');
    }
  }
  return lines.join('');
}

export function benchEventLog(): EventLogReport {
  const recordStartMs = performance.now();
  const text = generateLog();
  const recordMs = performance.now() - recordStartMs;
  const memoryBefore = measureMemory();
  const loadStartMs = performance.now();
  const [trace] = readShiViz(text);
  const loadMs = performance.now() - loadStartMs;
  const memoryAfter = measureMemory();
  if (trace?.result.type !== 'valid') throw new Error('the log of this benchmark is malformed');
  const { log } = trace.result;
  return {
    events: log.size,
    processes: log.processes.length,
    fileMb: text.length / 1e6,
    recordUs: (recordMs * 1e3) / log.size,
    loadSeconds: loadMs / 1e3,
    columnsMb: (memoryAfter.arrayBuffers - memoryBefore.arrayBuffers) / 1e6,
    heapMb: (memoryAfter.heapUsed - memoryBefore.heapUsed) / 1e6,
    happensBeforeNs: measureQueryNs(log, (a, b) => Number(log.happensBefore(a, b))),
    pastCountNs: measureQueryNs(log, (a) => log.past(a).count),
    futureCountNs: measureQueryNs(log, (a) => log.future(a).count),
    concurrentCountNs: measureQueryNs(log, (a) => log.concurrent(a).count),
  };
}

function measureQueryNs(log: EventLog, runQuery: (a: number, b: number) => number): number {
  const events = Array.from({ length: QUERIES + 1 }, (_, i) => scaleRandom(randomAt(SEED, 5, 0, i), log.size));
  let sum = 0;
  let startMs = 0;
  // The first pass warms up the JIT compiler.
  for (let pass = 0; pass < 2; pass++) {
    startMs = performance.now();
    for (let i = 0; i < QUERIES; i++) sum += runQuery(events[i] as number, events[i + 1] as number);
  }
  if (sum === 0) throw new Error('a benchmark computed nothing');
  return ((performance.now() - startMs) * 1e6) / QUERIES;
}

function measureMemory(): NodeJS.MemoryUsage {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage();
}

export function formatEventLog(report: EventLogReport): string {
  const formatAsUs = (ns: number): string => `${(ns / 1e3).toFixed(2)} us`;
  return [
    `event log: ${report.events} events of ${report.processes} processes, a file of ${report.fileMb.toFixed(0)} MB`,
    `  recorded and formatted at ${report.recordUs.toFixed(1)} us per event; read and checked in ${report.loadSeconds.toFixed(1)} s`,
    `  in memory ${report.columnsMb.toFixed(0)} MB of columns and ${report.heapMb.toFixed(0)} MB of heap, besides the file's text`,
    `  happens-before ${formatAsUs(report.happensBeforeNs)}, past count ${formatAsUs(report.pastCountNs)}, ` +
      `future count ${formatAsUs(report.futureCountNs)}, concurrent count ${formatAsUs(report.concurrentCountNs)}`,
  ].join('\n');
}
