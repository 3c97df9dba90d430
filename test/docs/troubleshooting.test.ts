/** Checks that docs/reference/errors.md lists each error code, and that each row matches the source. */

import { listRepositoryPaths, readRepoFile } from '@polder/test-support/tree';
import { expect, test } from 'vitest';

/**
 * Matches the source files of the server and the client. SQLite, event logs and the simulator document their error
 * codes on separate pages.
 */
const SOURCE_PATH_PATTERN =
  /^packages\/(core\/src\/(base\/(assert|system-errors)|consensus|driver|kv|log|registers)|server\/src\/(?!sqlite|causality)|client\/src)/;
const sources = listRepositoryPaths()
  .filter((path) => SOURCE_PATH_PATTERN.test(path) && path.endsWith('.ts') && !path.includes('.test.'))
  .map(readRepoFile);

/** Error codes that operators and client users never see, grouped by reason. */
const EXEMPT_CODES = {
  // Only programs that embed a member see these codes.
  embedding: [
    'ApplyFailed',
    'CommandRefused',
    'CommandTooLarge',
    'CommitFailed',
    'IncompleteBackup',
    'InvalidCommand',
    'LogFailed',
    'NoOverwrite',
    'Recovered',
    'NotDeterministic',
    'NotEmpty',
    'NothingToRetry',
    'NotSimulated',
    'RestoreFailed',
    'ResultNotKept',
    'SessionEnded',
    'SessionMisused',
    'SnapshotFailed',
    'StateDiverged',
    'TermsRestart',
  ],
  // Members never report this code: they reject invalid initial data earlier, with `InvalidRegisters`.
  coreOnly: ['InvalidInitialData'],
  // Callers get only the message, not the code.
  neverShown: ['DuplicateWatch', 'EmptyRange', 'InvalidLinks', 'Overloaded', 'Refused'],
};

/** Matches an error code at the point where an error, a replica's effect or a warning is created. */
const CODE_USE =
  /(?:Error\(\s*|code: |super\(\s*|(?:unfit|failed|warnOnce)\(\s*|onWarning\?\.\(|name = (?='Assertion))'([A-Z][a-z]\w+)'/g;
/** Matches the declaration of a union type of error codes. */
const CODE_UNION = /^export type \w*Code =[^]*?';$/gm;

const codes = new Set(
  sources.flatMap((source) =>
    [
      ...source.matchAll(CODE_USE),
      ...(source.match(CODE_UNION) ?? []).flatMap((union) => [...union.matchAll(/'([A-Z][a-z]\w+)'/g)]),
    ].map(([, code = '']) => code),
  ),
);

const page = readRepoFile('docs/reference/errors.md');
const rows = [...page.matchAll(/^\| `([A-Z]\w+)` \| (.+) \| .+ \|$/gm)].map(([, code = '', message = '']) => ({
  code,
  message,
}));

const codesWithoutRow = (page.match(/^The message says what to do for .*/gm) ?? []).flatMap(
  (line) => line.match(/(?<=`)\w+(?=`)/g) ?? [],
);
const listedCodes = [...rows.map(({ code }) => code), ...codesWithoutRow, ...Object.values(EXEMPT_CODES).flat()];

test('lists each error code that operators or client users can see', () => {
  expect([...codes].filter((code) => !listedCodes.includes(code))).toEqual([]);
});

test('each documented or exempt code exists in the source', () => {
  expect(listedCodes.filter((code) => !codes.has(code))).toEqual([]);
});

test('each message appears verbatim in the source', () => {
  // Join long messages that are concatenated from several literals.
  const allSource = sources.join('\n').replaceAll(/['`] \+\s+['`]/g, '');
  // Skip cells in parentheses: they describe messages whose text varies, rather than quoting them.
  const verbatimRows = rows.filter(({ message }) => !message.startsWith('('));
  const parts = verbatimRows.flatMap(({ message }) => message.split('…').map((part) => part.trim()));
  expect(parts.filter((part) => !allSource.includes(part))).toEqual([]);
});
