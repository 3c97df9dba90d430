import { expect, test } from 'vitest';
import { guessIsAsync } from './guess-style.ts';

test.each([
  ['(tx) => find(tx).then(add)', true],
  ['(tx, options = {}) => find(tx, `https://host`, /\\//).then(add)', true],
  ['(tx) => { const added = find(tx).then(add); return added; }', true],
  ['function (tx) { let all = null\n all = Promise.all([add(tx)])\n return all\n}', true],
  ['(tx) => { return Promise.all([add(tx)]); }', true],
  ['(tx, options = {}) => addLater(tx)', undefined],
  ["(tx) => { // it's no longer find(tx).then(add)\n return find(tx); }", undefined],
  ['(tx) => { const row = find(tx); audit().then(log); return row; }', undefined],
  ['function () { [native code] }', undefined],
  ['(tx) => { void audit(); if (find(tx)) return; add(tx); }', false],
  ['(tx) => {\n if (find(tx)) return // found\n audit().then(log)\n}', false],
])('the guess whether %j is asynchronous is %s', (source, expected) => {
  expect(guessIsAsync(Object.assign(() => null, { toString: () => source }))).toBe(expected);
});
