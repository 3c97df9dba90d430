/** Exhaustively checks the retry policy against a small reference model, for short sequences of outcomes. */
import { expect, test } from 'vitest';
import {
  genericError,
  httpError,
  refusedError,
  resetError,
  track,
  VirtualPlatform,
} from '../../test/policy-support.ts';
import { retry } from './retry.ts';
import { retryBudget } from './retry-core.ts';

const OUTCOMES = {
  ok: () => 'fine',
  refused: () => Promise.reject(refusedError()),
  connectionReset: () => Promise.reject(resetError()),
  genericError: () => Promise.reject(genericError()),
  http400: () => Promise.reject(httpError(400)),
  typeError: () => Promise.reject(new TypeError('bug')),
} as const;

type OutcomeName = keyof typeof OUTCOMES;

/** The reference model: returns how many attempts a call makes if its attempts have the given outcomes. */
function expectedAttempts(
  outcomes: readonly OutcomeName[],
  maxRetries: number,
  tokens: number,
  idempotent: boolean,
): number {
  const isRetryable = (outcome: OutcomeName) =>
    outcome === 'refused' || ((outcome === 'genericError' || outcome === 'connectionReset') && idempotent);
  const firstNonRetryable = outcomes.findIndex((outcome) => !isRetryable(outcome));
  return Math.min(firstNonRetryable === -1 ? outcomes.length : firstNonRetryable + 1, maxRetries + 1, tokens + 1);
}

function allSequences(length: number): OutcomeName[][] {
  if (length === 0) return [[]];
  return allSequences(length - 1).flatMap((head) =>
    (Object.keys(OUTCOMES) as OutcomeName[]).map((outcome) => [...head, outcome]),
  );
}

test('the attempt count matches the model for every sequence of four outcomes (P16, P17)', async () => {
  let caseCount = 0;
  for (const outcomes of allSequences(4)) {
    for (const [maxRetries, tokens, idempotent] of [
      [3, 9, false],
      [3, 9, true],
      [1, 9, true],
      [3, 1, true],
      [0, 9, true],
    ] as const) {
      const clock = new VirtualPlatform();
      const budget = retryBudget({ burst: tokens, ratio: 0 });
      const policy = retry({ runtime: clock.runtime, maxRetries, budget, idempotent, baseDelay: 0 });
      let attempts = 0;
      const call = track(policy.run(() => OUTCOMES[outcomes[attempts++] as OutcomeName]()));
      await clock.settle();
      const expected = expectedAttempts(outcomes, maxRetries, tokens, idempotent);
      expect(attempts, `${outcomes.join()} ${maxRetries} ${tokens} ${idempotent}`).toBe(expected);
      expect(call.state).toBe(outcomes[expected - 1] === 'ok' ? 'ok' : 'failed');
      expect(budget.available).toBe(tokens - (expected - 1));
      caseCount++;
    }
  }
  expect(caseCount).toBe(6 ** 4 * 5);
});
