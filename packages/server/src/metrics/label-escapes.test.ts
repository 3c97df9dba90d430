import { expect, test } from 'vitest';
import { Exposition } from './exposition.ts';

test('a label value cannot end its label or its line', () => {
  const out = new Exposition();
  out.counter('calls', 'Calls.', [[{ peer: '\\"\n\\"\n' }, 1]]);
  expect(out.toString().split('\n')).toContain(String.raw`calls{peer="\\\"\n\\\"\n"} 1`);
});
