import { expect, test } from 'vitest';
import { type Added, checkJobs, KINDS, type Stored } from './jobs-check.ts';
import type { WorkloadEvent } from './workload.ts';

type UntimedEvent = Omit<WorkloadEvent, 'atMs'>;

const add = (type: UntimedEvent['type'], name: string, more: Partial<Added> = {}): UntimedEvent[] =>
  [...new Set(['invoke', type] as const)].map((each) => {
    return { process: 'p1.1', type: each, f: 'add', value: { name, kind: 'plain', wallMs: 0, ...more } };
  });
const keyed = (name: string, wallMs: number, process = 'p1.1'): UntimedEvent[] =>
  add('ok', name, { kind: 'keyed', key: 'key 1', wallMs }).map((event) => ({ ...event, process }));
const hold = (process: string, fromMs: number, toMs: number, what = 'the lock'): UntimedEvent => {
  return { process, type: 'info', f: 'hold', value: { what, token: fromMs, fromMs, toMs } };
};
const write = (token: number, revision: number, type: UntimedEvent['type'] = 'ok'): UntimedEvent => {
  return { process: 'p1.1', type, f: 'write', value: { token, revision } };
};
/** Returns the state after these jobs completed in this order. A repeated name completed repeatedly. */
const done = (...names: string[]): Partial<Stored> => ({
  done: new Map(
    names.map((name) => {
      return [name, { version: names.filter((each) => each === name).length, createRevision: names.indexOf(name) }];
    }),
  ),
});
/** Returns the events of one successful `addAll` to a group with this limit. */
const bulk = (limit: number, ...names: string[]): UntimedEvent[] =>
  names
    .flatMap((name) => add('ok', name, { kind: 'bulk', batch: 'batch', key: 'key 1', limit }))
    .sort((onlyJobA, b) => onlyJobA.type.localeCompare(b.type));
const holdsOfThree = (...spans: [number, number][]): UntimedEvent[] =>
  spans.map(([fromMs, toMs]) => {
    return { ...hold('p1.1', fromMs, toMs), value: { what: 'key 1', limit: 3, token: fromMs, fromMs, toMs } };
  });
const onlyJobA = new Set(['a']);

function check(untimedEvents: readonly UntimedEvent[], stored: Partial<Stored>) {
  const events = untimedEvents.map((event, atMs) => ({ ...event, atMs }));
  return checkJobs(
    { events, calm: [] },
    { done: new Map(), orders: new Set(), left: new Set(), failed: new Set(), ...stored },
  );
}

test.each<[string, UntimedEvent[], Partial<Stored>]>([
  ['job a is lost', add('ok', 'a'), {}],
  ['job a is lost', add('info', 'a', { kind: 'transacted' }), { orders: onlyJobA }],
  ['job a is lost', [...add('info', 'a'), { process: 'p2.1', type: 'ok', f: 'done', value: { name: 'a' } }], {}],
  ['job a is duplicated: it was done 2 times', add('ok', 'a'), done('a', 'a')],
  ['job a is duplicated', add('invoke', 'a'), done('a', 'a')],
  ['job a is stuck', add('ok', 'a'), { left: onlyJobA }],
  ['job a is done, and still in the queue', add('ok', 'a'), { ...done('a'), left: onlyJobA }],
  ['job a was dead-lettered', add('ok', 'a'), { failed: onlyJobA }],
  ['job a exists, although adding it failed', add('fail', 'a'), done('a')],
  ['job a exists without its order', add('ok', 'a', { kind: 'transacted' }), done('a')],
  ['job b was done before a', [...keyed('a', 1), ...keyed('b', 2, 'p2.1')], done('b', 'a')],
  ['job b was done before a', [...keyed('a', 9), ...keyed('b', 2)], done('b', 'a')],
  ['job b was done before a', bulk(1, 'a', 'b'), done('b', 'a')],
  ['job c was done before a, b', bulk(2, 'a', 'b', 'c'), done('c', 'a', 'b')],
  ['4 held key 1 at the same time', holdsOfThree([0, 9], [1, 9], [2, 9], [3, 9]), {}],
  ['Two held the lock at the same time', [hold('p1.1', 0, 5), hold('p2.1', 10, 20), hold('p1.1', 0, 30)], {}],
  ['Two held key 1 at the same time', [hold('p1.1', 0, 15, 'key 1'), hold('p1.1', 10, 20, 'key 1')], {}],
  ['with token 3 at revision 9, after a holder with token 5', [write(3, 9), write(5, 8)], {}],
])('finds: %s', (message, events, stored) => {
  expect(check(events, stored).findings).toEqual([expect.stringContaining(message)]);
});

test.each<[string, UntimedEvent[], Partial<Stored>]>([
  ['jobs without an answer that were done or not', [...add('info', 'a'), ...add('invoke', 'b')], done('a')],
  ['a job without an answer that came after the last worker', add('info', 'a'), { left: onlyJobA }],
  ['a refused job that does not exist', add('fail', 'a'), {}],
  ['jobs of two processes in the order of their clocks', [...keyed('a', 9), ...keyed('b', 2, 'p2.1')], done('b', 'a')],
  [
    'jobs in the order of a clock that was set back by minutes',
    [...keyed('a', 200_000), ...keyed('b', 2)],
    done('b', 'a'),
  ],
  [
    'a job that counts with the time that its clock showed before it was set back',
    [...add('fail', 'x', { wallMs: 9 }), ...keyed('a', 1), ...keyed('b', 2, 'p2.1')],
    done('b', 'a'),
  ],
  ['a holder whose record comes after that of the next one', [hold('p2.1', 10, 20), hold('p1.1', 0, 10)], {}],
  ['jobs that overtake within the limit of their group', bulk(2, 'a', 'b', 'c'), done('b', 'c', 'a')],
  ['as many holders as the limit allows', holdsOfThree([0, 9], [1, 3], [2, 9], [3, 9]), {}],
  ['holders of different things', [hold('p1.1', 0, 20), hold('p2.1', 0, 20, 'key 1')], {}],
  ['a late write that the store refused', [write(5, 8), write(3, 9, 'fail')], {}],
])('accepts %s', (_, events, stored) => {
  expect(check(events, stored).findings).toEqual([]);
});

test('a run is inconclusive unless jobs of every kind completed and the lock was used', () => {
  const jobs = KINDS.flatMap((kind) => [1, 2, 3].map((n) => ({ name: `${kind} ${n}`, kind })));
  const adds = jobs.flatMap(({ name, kind }) => add('ok', name, { kind }));
  const writes = [1, 2, 3].map((n) => write(n, n));
  const names = jobs.map(({ name }) => name);
  expect(check([...adds, ...writes], done(...names)).isEnough).toBe(true);
  expect(check(adds, done(...names)).isEnough).toBe(false);
  expect(check([...adds, ...writes], done(...names.slice(1))).isEnough).toBe(false);
});
