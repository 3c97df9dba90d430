/** The readable output of `polder job get`. */
import type { FinishedStep, JobDetails, OpenWait } from '@polder/client';
import { escapeSingleLine } from '../visible-text.ts';

/** `--json` prints values in full. */
const MAX_VALUE_CHARACTERS = 200;

type Field = readonly [label: string, lines: readonly (string | false)[]];

export function nameJob(queue: string, id: string): string {
  return `${JSON.stringify(id)} in the queue ${JSON.stringify(queue)}`;
}

export function describeState({ state, waits }: JobDetails<unknown>): string {
  if (state === 'failed') return 'dead-lettered';
  return state === 'delayed' && waits !== undefined ? 'suspended' : state;
}

/** Line breaks are escaped, so that a job's text cannot pass for another field. */
export function formatJob(queue: string, job: JobDetails<unknown>): string {
  const { key, priority, error, round, parent, progress, steps = [], waits = [], messages = [] } = job;
  const fields: Field[] = [
    ['job', [nameJob(queue, job.id)]],
    [
      'state',
      [`${describeState(job)}${describeTime(job)}`, job.isCancelled === true && 'cancelled, but not yet unwound'],
    ],
    ['attempts', [String(job.attempt)]],
    ['error', [error ?? false]],
    ['key', [key !== undefined && JSON.stringify(key)]],
    ['priority', [priority ?? false]],
    ['value', [formatValue(job.value)]],
    ['progress', [progress !== undefined && formatValue(progress)]],
    ['result', [job.result !== undefined && formatValue(job.result)]],
    ['continued', [round !== undefined && `${round} ${round === 1 ? 'time' : 'times'}`]],
    ['parent', [parent !== undefined && nameJob(parent.queue, parent.id)]],
    ['steps', steps.map(formatStep)],
    ['waits', waits.flatMap(formatWait)],
    ['unread', messages.map(formatMessage)],
  ];
  const width = Math.max(...fields.map(([label]) => label.length));
  const rows = fields.flatMap(([label, lines]) =>
    lines.filter((line) => line !== false).map((line, index) => `${(index === 0 ? label : '').padEnd(width)}  ${line}`),
  );
  return rows.map(escapeSingleLine).join('\n');
}

function describeTime({ state, waits, dueMs, startedMs, failedMs, finishedMs }: JobDetails<unknown>): string {
  // The waits of a suspended job have their own times.
  if (state === 'delayed') return waits === undefined && dueMs !== undefined ? ` until ${formatTime(dueMs)}` : '';
  const sinceMs = { waiting: dueMs, running: startedMs, failed: failedMs, done: finishedMs }[state];
  return sinceMs === undefined ? '' : ` since ${formatTime(sinceMs)}`;
}

function formatStep({ name, value, error }: FinishedStep): string {
  if (error !== undefined) return `${JSON.stringify(name)} failed: ${error}`;
  return value === undefined ? JSON.stringify(name) : `${JSON.stringify(name)}: ${formatValue(value)}`;
}

function formatWait({ name, type, startedMs, dueMs, children }: OpenWait): string[] {
  const start = `${type} ${JSON.stringify(name)} since ${formatTime(startedMs)}`;
  if (children === undefined) {
    if (dueMs === undefined) return [start];
    return [`${start}, ${dueMs > Date.now() ? 'until' : 'was due at'} ${formatTime(dueMs)}`];
  }
  const { count, ended, failed, unfinished = [], queues } = children;
  const otherIds = unfinished.filter((id) => !failed.some((child) => child.id === id));
  const unlistedCount = count - ended - failed.length - otherIds.length;
  return [
    `${start}, ${ended} of ${count} children have ended`,
    ...failed.map(({ queue, id }) => `  dead-lettered: ${nameJob(queue, id)}`),
    ...otherIds.map((id) => `  unfinished: ${JSON.stringify(id)} in ${describeQueues(queues)}`),
    ...(unlistedCount > 0 ? [`  and ${unlistedCount} more`] : []),
  ];
}

function describeQueues(queues: readonly string[] | undefined): string {
  if (queues === undefined) return 'a queue that was not recorded';
  const names = queues.map((name) => JSON.stringify(name)).join(', ');
  return queues.length === 1 ? `the queue ${names}` : `one of the queues ${names}`;
}

function formatMessage({ name, id, value, sentMs }: NonNullable<JobDetails<unknown>['messages']>[number]): string {
  const idText = id === undefined ? '' : ` with the ID ${JSON.stringify(id)}`;
  return `${JSON.stringify(name)}${idText}, sent at ${formatTime(sentMs)}: ${formatValue(value)}`;
}

function formatValue(value: unknown): string {
  const json = JSON.stringify(value ?? null);
  return json.length <= MAX_VALUE_CHARACTERS ? json : `${json.slice(0, MAX_VALUE_CHARACTERS).toWellFormed()} …`;
}

/** A delay may end after the last date that JavaScript can represent. */
function formatTime(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? `${ms} ms` : date.toISOString().replace(/\.\d+Z/, 'Z');
}
