import { expect, test } from 'vitest';
import { Listeners } from './listeners.ts';

test('errors from throwing or rejecting listeners are counted, and other listeners still run', async () => {
  const listeners = new Listeners<string>();
  const seen: string[] = [];
  listeners.subscribe(() => {
    throw new Error('listener failed');
  });
  const rejectingListener = (): unknown => Promise.reject(new Error('the metrics server is down'));
  listeners.subscribe(rejectingListener);
  listeners.subscribe((event) => void seen.push(event));
  listeners.emit('retry');
  await new Promise(setImmediate);
  expect(seen).toEqual(['retry']);
  expect(listeners.errorCount).toBe(2);
});
