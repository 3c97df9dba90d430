/** A small pool under overload, with Bluebird's promises as in Sequelize 4. No connection may leak. */
import { setTimeout as sleep } from 'node:timers/promises';
import Bluebird from 'bluebird';
import { factory, servePool } from './pooling.mjs';
import { randomBelow, subject } from './service.mjs';

const pool = subject.createPool(factory, { max: 2, acquireTimeoutMillis: 30, Promise: Bluebird });

servePool({
  acquire: () => pool.acquire(),
  use: (redis) => redis.incr('visits').then(() => sleep(randomBelow(100))),
  release: (redis) => pool.release(redis),
  countBorrowed: () => pool.borrowed,
});
