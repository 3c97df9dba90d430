import { beforeEach, expect, test } from 'vitest';
import { Backlog, type Entry } from './backlog.ts';

const RANGE = '/etcdserverpb.KV/Range';
const LOCK = '/v3lockpb.Lock/Lock';
const GUESS_BYTES = 256 * 1024;
const FULL_BYTES = 2 * GUESS_BYTES;

let backlog: Backlog;
let begun: string[];

beforeEach(() => {
  backlog = new Backlog(FULL_BYTES);
  begun = [];
});

function enter(name: string, path = RANGE): Entry {
  const entry = { path, begin: () => void begun.push(name), bytes: 0 };
  backlog.enter(entry);
  return entry;
}

test('reads start as long as there is room for answers like the previous ones', () => {
  const [a, b] = [enter('a'), enter('b')];
  for (const name of ['c', 'd', 'e', 'f']) enter(name);
  expect(begun).toEqual(['a', 'b']);
  backlog.onResponse(a, FULL_BYTES);
  backlog.leave(b);
  expect(begun, 'the answer is not read yet').toEqual(['a', 'b']);
  backlog.leave(a);
  expect(begun, 'the next may be as large').toEqual(['a', 'b', 'c']);
});

test('small answers delay nothing', () => {
  const first = enter('a');
  enter('b');
  enter('c');
  backlog.onResponse(first, 100);
  for (let i = 0; i < 1_000; i++) enter('more');
  expect(begun).toHaveLength(1_003);
});

test('calls that wait for others, such as locks, delay nothing', () => {
  for (let i = 0; i < 10_000; i++) enter('lock', LOCK);
  enter('read');
  expect(begun).toHaveLength(10_001);
});

test('a call that ends before it starts is removed', () => {
  const first = enter('a');
  backlog.onResponse(first, FULL_BYTES);
  const second = enter('b');
  enter('c');
  backlog.leave(second);
  backlog.leave(first);
  expect(begun).toEqual(['a', 'c']);
});
