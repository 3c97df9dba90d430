import { expect, test } from 'vitest';
import { integerParser, withDurationSyntax } from './integer-flag.ts';

const parseSeconds = withDurationSyntax(integerParser(1, 100_000));

test('a flag in seconds also accepts durations', () => {
  expect(['90', '1h30m', '1d', '1.1h'].map(parseSeconds)).toEqual([90, 5_400, 86_400, 3_960]);
});

test.each(['2d', '1500ms', '0s', '5x'])('a flag in whole seconds rejects %s', (text) => {
  expect(() => parseSeconds(text)).toThrow('an integer from 1 to 100000. Give it in seconds, or as a duration');
});
