/** docs/TROUBLESHOOTING.md against the source: each code has a row, and each row has a code and its real message. */

import { text, walk } from '@polder/test-support/tree';
import { expect, test } from 'vitest';

/** The code of a member and of the client. SQLite, event logs and the simulator explain their codes on their own pages. */
const SERVING =
  /^packages\/(core\/src\/(base\/assert|consensus|driver|kv|log|registers)|server\/src\/(?!sqlite|causality)|client\/src)/;
const sources = walk()
  .filter((path) => SERVING.test(path) && path.endsWith('.ts') && !/\/testing\/|\.test|\.fixture/.test(path))
  .map(text);

/** Codes that neither an operator nor a user of the client meets. */
const OTHERS = {
  embedding: [
    'ApplyFailed',
    'CommandRefused',
    'CommandTooLarge',
    'CommitFailed',
    'InvalidCommand',
    'NotDeterministic',
    'NotEmpty',
    'NothingToRetry',
    'RestoreFailed',
    'ResultNotKept',
    'SessionEnded',
    'SessionMisused',
    'SnapshotFailed',
    'StateDiverged',
  ],
  // Members reject such data earlier, with `InvalidRegisters`.
  coreAlone: ['InvalidInitialData'],
  // Callers get only the text.
  neverShown: ['DuplicateWatch', 'EmptyRange', 'InvalidLinks', 'Refused'],
};

/** Where the source names a code: in an error, an effect, a warning, or a union of codes. */
const NAMED =
  /(?:Error\(\s*|code: |super\(\s*|(?:unfit|failed)\(\s*|onWarning\?\.\(|name = (?='Assertion))'([A-Z][a-z]\w+)'/g;
const UNION = /^export type \w*Code =[^]*?';$/gm;

const codes = new Set(
  sources.flatMap((source) =>
    [
      ...source.matchAll(NAMED),
      ...(source.match(UNION) ?? []).flatMap((union) => [...union.matchAll(/'([A-Z][a-z]\w+)'/g)]),
    ].map(([, code = '']) => code),
  ),
);

const rows = [...text('docs/TROUBLESHOOTING.md').matchAll(/^\| `([A-Z]\w+)` \| (.+) \| .+ \|$/gm)].map(
  ([, code = '', message = '']) => ({ code, message }),
);

test('each code that an operator or a user of the client can meet has a row', () => {
  const known = [...rows.map(({ code }) => code), ...Object.values(OTHERS).flat()];
  expect([...codes].filter((code) => !known.includes(code))).toEqual([]);
});

test('each row, and each exception, has a code of the source', () => {
  const named = [...rows.map(({ code }) => code), ...Object.values(OTHERS).flat()];
  expect(named.filter((code) => !codes.has(code))).toEqual([]);
});

test('each message stands in the source word for word', () => {
  // Long messages are sums of several literals.
  const all = sources.join('\n').replaceAll(/['`] \+\s+['`]/g, '');
  // A cell in parentheses describes a message that has no fixed words.
  const quoted = rows.filter(({ message }) => !message.startsWith('('));
  const parts = quoted.flatMap(({ message }) => message.split('…').map((part) => part.trim()));
  expect(parts.filter((part) => !all.includes(part))).toEqual([]);
});
