/**
 * A *hold* is the period during which a process holds a lock, or a slot of a job group. An *order* is a key that is
 * written in the same transaction as a `transacted` job. As in Jepsen, an `info` add has an unknown outcome.
 */
import { expect, test } from 'vitest';
import { type AddRecord, checkJobs, type FinalState, KINDS } from './jobs-check.ts';
import type { WorkloadEvent } from './workload.ts';

type UntimedEvent = Omit<WorkloadEvent, 'atMs'>;

const addEvents = (type: UntimedEvent['type'], name: string, fields: Partial<AddRecord> = {}): UntimedEvent[] =>
  [...new Set(['invoke', type] as const)].map((each) => {
    return { process: 'p1.1', type: each, f: 'add', value: { name, kind: 'plain', wallMs: 0, ...fields } };
  });
const keyedAddEvents = (name: string, wallMs: number, process = 'p1.1'): UntimedEvent[] =>
  addEvents('ok', name, { kind: 'keyed', key: 'key 1', wallMs }).map((event) => ({ ...event, process }));
const holdEvent = (process: string, fromMs: number, toMs: number, resource = 'the lock'): UntimedEvent => {
  return { process, type: 'info', f: 'hold', value: { what: resource, token: fromMs, fromMs, toMs } };
};
const writeEvent = (token: number, revision: number, type: UntimedEvent['type'] = 'ok'): UntimedEvent => {
  return { process: 'p1.1', type, f: 'write', value: { token, revision } };
};
/**
 * Returns the final state of the store, given the job names in completion order. Repeat a name for a job that completed
 * twice.
 */
const completedState = (...names: string[]): Partial<FinalState> => ({
  doneKeys: new Map(
    names.map((name) => {
      return [name, { version: names.filter((each) => each === name).length, createRevision: names.indexOf(name) }];
    }),
  ),
});
/** Returns the events of one successful `addAll` to a group whose concurrency limit is `limit`. */
const bulkAddEvents = (limit: number, ...names: string[]): UntimedEvent[] =>
  names
    .flatMap((name) => addEvents('ok', name, { kind: 'bulk', batch: 'batch', key: 'key 1', limit }))
    .sort((a, b) => a.type.localeCompare(b.type));
const holdEventsWithLimit3 = (...spans: [number, number][]): UntimedEvent[] =>
  spans.map(([fromMs, toMs]) => {
    return { ...holdEvent('p1.1', fromMs, toMs), value: { what: 'key 1', limit: 3, token: fromMs, fromMs, toMs } };
  });
const onlyJobA = new Set(['a']);

function check(untimedEvents: readonly UntimedEvent[], finalState: Partial<FinalState>) {
  const events = untimedEvents.map((event, atMs) => ({ ...event, atMs }));
  return checkJobs(
    { events, calm: [] },
    { doneKeys: new Map(), orders: new Set(), queued: new Set(), failed: new Set(), ...finalState },
  );
}

test.each<[string, UntimedEvent[], Partial<FinalState>]>([
  ['job a is lost', addEvents('ok', 'a'), {}],
  ['job a is lost', addEvents('info', 'a', { kind: 'transacted' }), { orders: onlyJobA }],
  ['job a is lost', [...addEvents('info', 'a'), { process: 'p2.1', type: 'ok', f: 'done', value: { name: 'a' } }], {}],
  ['job a is duplicated: it was done 2 times', addEvents('ok', 'a'), completedState('a', 'a')],
  ['job a is duplicated', addEvents('invoke', 'a'), completedState('a', 'a')],
  ['job a is stuck', addEvents('ok', 'a'), { queued: onlyJobA }],
  ['job a is done, and still in the queue', addEvents('ok', 'a'), { ...completedState('a'), queued: onlyJobA }],
  ['job a was dead-lettered', addEvents('ok', 'a'), { failed: onlyJobA }],
  ['job a exists, although adding it failed', addEvents('fail', 'a'), completedState('a')],
  ['job a exists without its order', addEvents('ok', 'a', { kind: 'transacted' }), completedState('a')],
  ['job b was done before a', [...keyedAddEvents('a', 1), ...keyedAddEvents('b', 2, 'p2.1')], completedState('b', 'a')],
  ['job b was done before a', [...keyedAddEvents('a', 9), ...keyedAddEvents('b', 2)], completedState('b', 'a')],
  ['job b was done before a', bulkAddEvents(1, 'a', 'b'), completedState('b', 'a')],
  ['job c was done before a, b', bulkAddEvents(2, 'a', 'b', 'c'), completedState('c', 'a', 'b')],
  ['4 held key 1 at the same time', holdEventsWithLimit3([0, 9], [1, 9], [2, 9], [3, 9]), {}],
  [
    'Two held the lock at the same time',
    [holdEvent('p1.1', 0, 5), holdEvent('p2.1', 10, 20), holdEvent('p1.1', 0, 30)],
    {},
  ],
  ['Two held key 1 at the same time', [holdEvent('p1.1', 0, 15, 'key 1'), holdEvent('p1.1', 10, 20, 'key 1')], {}],
  ['with token 3 at revision 9, after a holder with token 5', [writeEvent(3, 9), writeEvent(5, 8)], {}],
])('finds: %s', (message, events, finalState) => {
  expect(check(events, finalState).findings).toEqual([expect.stringContaining(message)]);
});

test.each<[string, UntimedEvent[], Partial<FinalState>]>([
  [
    'adds with an unknown outcome, whether or not the job ran',
    [...addEvents('info', 'a'), ...addEvents('invoke', 'b')],
    completedState('a'),
  ],
  ['an unacknowledged add that took effect after the last worker exited', addEvents('info', 'a'), { queued: onlyJobA }],
  ['a rejected job that does not exist', addEvents('fail', 'a'), {}],
  [
    'jobs from two processes, ordered by wall-clock time',
    [...keyedAddEvents('a', 9), ...keyedAddEvents('b', 2, 'p2.1')],
    completedState('b', 'a'),
  ],
  [
    'jobs ordered by wall-clock time after the clock was set back by minutes',
    [...keyedAddEvents('a', 200_000), ...keyedAddEvents('b', 2)],
    completedState('b', 'a'),
  ],
  [
    'a job ordered by the clock’s high-water mark after the clock was set back',
    [...addEvents('fail', 'x', { wallMs: 9 }), ...keyedAddEvents('a', 1), ...keyedAddEvents('b', 2, 'p2.1')],
    completedState('b', 'a'),
  ],
  ['consecutive holds that were recorded out of order', [holdEvent('p2.1', 10, 20), holdEvent('p1.1', 0, 10)], {}],
  [
    'jobs reordered within their group’s concurrency limit',
    bulkAddEvents(2, 'a', 'b', 'c'),
    completedState('b', 'c', 'a'),
  ],
  ['as many holders as the limit allows', holdEventsWithLimit3([0, 9], [1, 3], [2, 9], [3, 9]), {}],
  ['holders of different resources', [holdEvent('p1.1', 0, 20), holdEvent('p2.1', 0, 20, 'key 1')], {}],
  ['a late write that the store rejected', [writeEvent(5, 8), writeEvent(3, 9, 'fail')], {}],
])('accepts %s', (_, events, finalState) => {
  expect(check(events, finalState).findings).toEqual([]);
});

test('a run is inconclusive unless jobs of every kind completed and the lock was used', () => {
  const jobs = KINDS.flatMap((kind) => [1, 2, 3].map((n) => ({ name: `${kind} ${n}`, kind })));
  const adds = jobs.flatMap(({ name, kind }) => addEvents('ok', name, { kind }));
  const writes = [1, 2, 3].map((n) => writeEvent(n, n));
  const names = jobs.map(({ name }) => name);
  expect(check([...adds, ...writes], completedState(...names)).isEnough).toBe(true);
  expect(check(adds, completedState(...names)).isEnough).toBe(false);
  expect(check([...adds, ...writes], completedState(...names.slice(1))).isEnough).toBe(false);
});
