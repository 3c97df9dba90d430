/** Shared by both connection pool programs: a factory of Redis connections, and a leak check. */
import Redis from 'ioredis';
import { eventually, serve } from './service.mjs';

export const factory = {
  create: async () => new Redis('redis://redis').on('error', () => {}),
  validate: (redis) => redis.ping().then(Boolean, () => false),
  destroy: async (redis) => redis.disconnect(),
};

/** Borrows a connection for each request. Once all requests have ended, the pool must count none as borrowed. */
export function servePool({ acquire, use, release, countBorrowed }) {
  eventually(() => countBorrowed() === 0, 'the idle pool counts a connection as borrowed');
  serve({
    async query() {
      const redis = await acquire();
      await use(redis).finally(() => release(redis));
    },
  });
}
