/** Helpers shared by the policy tests. */
import { VirtualPlatform } from '../src/testing/virtual-platform.ts';

export { VirtualPlatform };

/** A promise that the test settles manually. It stands in for work that ignores its abort signal. */
export class Deferred<T> {
  readonly promise: Promise<T>;
  resolve!: (value: T) => void;
  reject!: (error: unknown) => void;

  constructor() {
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

/** Creates a generic error without a code or status. */
export const genericError = (): Error => new Error('the backend failed');

/** Creates an ECONNREFUSED error: the request was certainly not executed. */
export const refusedError = (): Error => Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });

/** Creates an ECONNRESET error: the request may have been executed. */
export const resetError = (): Error => Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' });

/** Creates an error with an HTTP status, like those that HTTP clients throw. */
export const httpError = (code: number): Error => Object.assign(new Error(`HTTP ${code}`), { status: code });

/** Returns an object that tracks the promise's state, so that a test can check it without awaiting. */
export function track<T>(promise: Promise<T>): { state: 'pending' | 'ok' | 'failed'; value?: T; error?: unknown } {
  const tracked: { state: 'pending' | 'ok' | 'failed'; value?: T; error?: unknown } = { state: 'pending' };
  promise.then(
    (value) => {
      tracked.state = 'ok';
      tracked.value = value;
    },
    (error: unknown) => {
      tracked.state = 'failed';
      tracked.error = error;
    },
  );
  return tracked;
}
