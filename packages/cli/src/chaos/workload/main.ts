/**
 * Entry point of a workload process. It installs a clock that faults can shift, calls the workload's `run`, and writes
 * the recorded events to a file.
 */
import { once } from 'node:events';
import { openSync, writeSync } from 'node:fs';
import { ShiftedClock } from '../member/shifted-clock.ts';
import type { ProcessStateMessage } from './chaos-process.ts';
import { importWorkload, type Workload, type WorkloadEvent, type WorkloadProcess } from './workload.ts';

const [workloadPath = '', eventsPath = ''] = process.argv.slice(2);
// The system's monotonic clock is the same in all processes.
const unshiftedNs = process.hrtime.bigint.bind(process.hrtime);
const clock = new ShiftedClock();
clock.install();
const endController = new AbortController();

// Stdin closes when the parent exits, so this process never outlives its parent.
process.stdin.once('end', () => process.exit(1)).resume();
// Ctrl-C in a terminal also reaches this process. Ignore it, because the parent command decides when to stop.
process.on('SIGINT', () => undefined);
process.on('message', ({ clock: conditions, isEnding }: ProcessStateMessage) => {
  clock.conditions = conditions;
  if (isEnding) endController.abort();
});
const [{ name, endpoints, originMs }] = (await once(process, 'message')) as [ProcessStateMessage];

const eventsFd = openSync(eventsPath, 'a');
// Start a new line, because a previous process may have been killed in the middle of writing one.
writeSync(eventsFd, '\n');
const nowMs = (): number => Number(unshiftedNs() / 1_000n) / 1_000 - originMs;
const record: WorkloadProcess['record'] = (type, f, value) => {
  const event: WorkloadEvent = { process: name, type, f, value, atMs: nowMs() };
  writeSync(eventsFd, `${JSON.stringify(event)}\n`);
  if (type === 'ok') process.send?.('ok', undefined, undefined, () => undefined);
};

const workload = (await importWorkload(workloadPath)) as Workload;
await workload.run({ name, endpoints, ending: endController.signal, record, nowMs });
if (!endController.signal.aborted) throw new Error('"run" has returned before its signal "ending" was aborted.');
process.exit(0);
