import { expect, test } from 'vitest';
import { genericError, VirtualPlatform } from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { classify } from '../classify/classify.ts';
import { isResilienceError, ResilienceError } from './outcome.ts';

test('errors from another copy of the package are recognised', async () => {
  const otherCopy: typeof import('./outcome.ts') = await import(new URL('outcome.ts?copy', import.meta.url).href);
  expect(otherCopy.ResilienceError).not.toBe(ResilienceError);
  for (const willThrow of [true, false]) {
    const error = otherCopy.createRejection('CIRCUIT_OPEN', 'open', 5, willThrow);
    expect(isResilienceError(error)).toBe(true);
    expect(error instanceof ResilienceError).toBe(true);
    expect(classify({ ok: false, error })).toBe('nonRetryable');
  }
});

test('other errors are not mistaken for a ResilienceError', async () => {
  const { runtime } = new VirtualPlatform();
  const sameNameError = Object.assign(new Error('x'), { name: 'ResilienceError' });
  const sameCodeError = Object.assign(new Error('x'), { code: 'TIMEOUT' });
  for (const error of [sameNameError, sameCodeError, genericError(), null, undefined, 'TIMEOUT']) {
    expect(isResilienceError(error)).toBe(false);
    expect((error as unknown) instanceof ResilienceError).toBe(false);
  }
  const { error } = (await breaker({ consecutiveFailures: 1, runtime }).tryRun(() =>
    Promise.reject(sameNameError),
  )) as {
    error: unknown;
  };
  expect(error).toBe(sameNameError);
});
