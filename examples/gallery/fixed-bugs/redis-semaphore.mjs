/** Works under a mutex that refreshes itself. A lock must not be reported as lost before it can have expired. */
import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';
import { guarantee, randomBelow, serve, subject } from './service.mjs';

const LOCK_TIMEOUT_MS = 300;
const redis = new Redis('redis://redis').on('error', () => {});

serve({
  async work(id) {
    const start = performance.now();
    const onLockLost = (error) => guarantee(performance.now() - start >= LOCK_TIMEOUT_MS, error.message);
    const mutex = new subject.Mutex(redis, `order-${id}`, { lockTimeout: LOCK_TIMEOUT_MS, onLockLost });
    await mutex.acquire();
    await sleep(randomBelow(LOCK_TIMEOUT_MS));
    await mutex.release();
  },
});
