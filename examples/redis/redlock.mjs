// Repeatedly acquires a lock with the redlock package, as its README shows.
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import Redlock from 'redlock';

const LOCK_MS = 1000;
const WORK_MS = Number(process.env.WORK_MS ?? 1500);
const redlock = new Redlock(process.env.SERVERS.split(',').map((url) => new Redis(url).on('error', () => {})));

/** Returns whether this process holds the lock according to redlock. */
let holdsLock = () => false;
globalThis.polder?.expose(() => ({ holds: holdsLock() }));

async function work(isHeld) {
  holdsLock = isHeld;
  globalThis.polder?.reached('the lock is taken');
  await sleep(WORK_MS);
  holdsLock = () => false;
}

const lockingMethods = {
  using: () => redlock.using(['account'], LOCK_MS, (signal) => work(() => !signal.aborted)),
  acquire: async () => {
    const lock = await redlock.acquire(['account'], LOCK_MS);
    await work(() => Date.now() < lock.expiration);
    await lock.release();
  },
};

async function contend() {
  for (;;) {
    await lockingMethods[process.env.WAY]().catch(() => {});
    await sleep(300 * Math.random());
  }
}

void contend();
