import { beforeEach, expect, test } from 'vitest';
import { Backlog, type BacklogEntry } from './backlog.ts';

const RANGE = '/etcdserverpb.KV/Range';
const LOCK = '/v3lockpb.Lock/Lock';
const ESTIMATE_BYTES = 256 * 1024;
const MAX_BYTES = 2 * ESTIMATE_BYTES;

let backlog: Backlog;
let startedCalls: string[];

beforeEach(() => {
  backlog = new Backlog(MAX_BYTES);
  startedCalls = [];
});

function submitCall(name: string, path = RANGE): BacklogEntry {
  const entry = { path, start: () => void startedCalls.push(name), bytes: 0 };
  backlog.enter(entry);
  return entry;
}

test('reads start only while there is capacity for their estimated response size', () => {
  const [a, b] = [submitCall('a'), submitCall('b')];
  for (const name of ['c', 'd', 'e', 'f']) submitCall(name);
  expect(startedCalls).toEqual(['a', 'b']);
  backlog.onResponse(a, MAX_BYTES);
  backlog.leave(b);
  expect(startedCalls, 'the response is still unread').toEqual(['a', 'b']);
  backlog.leave(a);
  expect(startedCalls, 'the next response may be just as large').toEqual(['a', 'b', 'c']);
});

test('small responses do not delay other calls', () => {
  const first = submitCall('a');
  submitCall('b');
  submitCall('c');
  backlog.onResponse(first, 100);
  for (let i = 0; i < 1_000; i++) submitCall('more');
  expect(startedCalls).toHaveLength(1_003);
});

test('blocking calls, such as lock requests, do not delay other calls', () => {
  for (let i = 0; i < 10_000; i++) submitCall('lock', LOCK);
  submitCall('read');
  expect(startedCalls).toHaveLength(10_001);
});

test('a call that ends while it is still queued is never started', () => {
  const first = submitCall('a');
  backlog.onResponse(first, MAX_BYTES);
  const second = submitCall('b');
  submitCall('c');
  backlog.leave(second);
  backlog.leave(first);
  expect(startedCalls).toEqual(['a', 'c']);
});
