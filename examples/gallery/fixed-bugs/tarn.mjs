/** A pool with connection validation and an acquire timeout. No connection may leak. */
import { factory, servePool } from './pooling.mjs';
import { subject } from './service.mjs';

const pool = new subject.Pool({ ...factory, min: 0, max: 5, acquireTimeoutMillis: 200 });

servePool({
  acquire: () => pool.acquire().promise,
  use: (redis) => redis.incr('visits'),
  release: (redis) => pool.release(redis),
  countBorrowed: () => pool.numUsed(),
});
