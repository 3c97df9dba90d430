/** Runs one of the failure-report tests in stories.long.test.ts as part of the quick test suite. */
import { test } from 'vitest';
import { expectBugReported } from './stories.test-support.ts';

test('the failure report for a timer race in an Express service cites the faulty source line', () =>
  expectBugReported(
    ['a timer race', 'rooms', 'setTimeout(', /For p\d+, member 1 is woken by its timer of 300 ms/],
    10,
  ));
