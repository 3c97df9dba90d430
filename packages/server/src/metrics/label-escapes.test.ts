import { expect, test } from 'vitest';
import { Exposition } from './exposition.ts';

test('quotes, backslashes and newlines in a label value are escaped', () => {
  const out = new Exposition();
  out.counter('calls', 'Calls.', [[{ peer: '\\"\n\\"\n' }, 1]]);
  expect(out.toString().split('\n')).toContain(String.raw`calls{peer="\\\"\n\\\"\n"} 1`);
});
