import { expect, test } from 'vitest';
import { isLocal, linkTo } from './link-for-others.ts';

const HERE = 'http://127.0.0.1:7653/';
const PUBLISHED = 'https://owner.example/name/';
const RUN = '#cluster?raft=5&seed=7&do=400000:stop2&at=512000';

test('a link points to the published lab if there is one, otherwise to the current page', () => {
  expect(linkTo(RUN, HERE, PUBLISHED)).toBe(PUBLISHED + RUN);
  expect(linkTo(RUN, HERE, null)).toBe(HERE + RUN);
  expect([HERE, PUBLISHED].map(isLocal)).toEqual([true, false]);
});

test('a link to a custom scenario points to the local server, which has its code', () => {
  const own = '#cluster?own=3&seed=1&scenario=tickets';
  expect(linkTo(own, HERE, PUBLISHED)).toBe(HERE + own);
});

test.each([
  ['#lessons/quorums/2', 'lessons/quorums.html#2'],
  ['#lessons/quorums', 'lessons/quorums.html#1'],
  ['#lessons?raft=5&seed=1&view=figure8%2F3', 'lessons/figure8.html#3'],
  ['#lessons?raft=5&seed=1', '#lessons?raft=5&seed=1'],
  ['#lessons/../../elsewhere', '#lessons/../../elsewhere'],
  ['#zoo?raft=5&view=quorums', '#zoo?raft=5&view=quorums'],
])('%s is shared as %s', (address, shared) => {
  expect(linkTo(address, HERE, PUBLISHED)).toBe(PUBLISHED + shared);
});

test('a lesson link resolves correctly from a URL that ends in index.html', () => {
  expect(linkTo('#lessons/reads/1', `${HERE}a/index.html`, null)).toBe(`${HERE}a/lessons/reads.html#1`);
});
