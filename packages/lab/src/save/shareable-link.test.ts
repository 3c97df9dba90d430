import { expect, test } from 'vitest';
import { buildLink, isLocal } from './shareable-link.ts';

const LOCAL_URL = 'http://127.0.0.1:7653/';
const PUBLIC_URL = 'https://owner.example/name/';
const RUN_FRAGMENT = '#cluster?raft=5&seed=7&do=400000:stop2&at=512000';

test('a link points to the published lab if there is one, otherwise to the current page', () => {
  expect(buildLink(RUN_FRAGMENT, LOCAL_URL, PUBLIC_URL)).toBe(PUBLIC_URL + RUN_FRAGMENT);
  expect(buildLink(RUN_FRAGMENT, LOCAL_URL, null)).toBe(LOCAL_URL + RUN_FRAGMENT);
  expect([LOCAL_URL, PUBLIC_URL].map(isLocal)).toEqual([true, false]);
});

test('a link to a custom scenario points to the local server, which has its code', () => {
  const customFragment = '#cluster?own=3&seed=1&scenario=tickets';
  expect(buildLink(customFragment, LOCAL_URL, PUBLIC_URL)).toBe(LOCAL_URL + customFragment);
});

test.each([
  ['#lessons/quorums/2', 'lessons/quorums.html#2'],
  ['#lessons/quorums', 'lessons/quorums.html#1'],
  ['#lessons?raft=5&seed=1&view=figure8%2F3', 'lessons/figure8.html#3'],
  ['#lessons?raft=5&seed=1', '#lessons?raft=5&seed=1'],
  ['#lessons/../../elsewhere', '#lessons/../../elsewhere'],
  ['#zoo?raft=5&view=quorums', '#zoo?raft=5&view=quorums'],
])('%s is shared as %s', (fragment, expectedLink) => {
  expect(buildLink(fragment, LOCAL_URL, PUBLIC_URL)).toBe(PUBLIC_URL + expectedLink);
});

test('a lesson link resolves correctly from a URL that ends in index.html', () => {
  expect(buildLink('#lessons/reads/1', `${LOCAL_URL}a/index.html`, null)).toBe(`${LOCAL_URL}a/lessons/reads.html#1`);
});
