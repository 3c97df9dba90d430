/** A read-through cache. If `has` is true for a key, `get` must return a value. */
import { setTimeout as sleep } from 'node:timers/promises';
import { guarantee, subject as LRUCache, randomBelow, serve } from './service.mjs';

const cache = new LRUCache({ max: 3, fetchMethod: (key) => sleep(randomBelow(20), `page ${key}`) });

serve({
  async read() {
    const key = randomBelow(5);
    const page = cache.has(key) ? cache.get(key) : await cache.fetch(key);
    guarantee(page !== undefined, `the cache has key ${key}, but no value for it`);
  },
});
