/** A service's recipes whose operations form sequences: jobs with a key, and web sessions. */
import { RegisterStore } from '@polder/client/express-session';
import { oracle } from './current-oracle.ts';
import { oneAtATime } from './operation-server.ts';

const LIMIT = { timeout: 3_000 };
const SESSION_MS = 600_000;

/** Returns an operation that adds jobs with consecutive numbers. The audit checks that they ran in that order. */
export function createKeyedJob(store) {
  const key = oracle.newKey('ordered');
  let number = 1;
  return oneAtATime(async () => {
    for (const last = number + 1; number <= last; number++) {
      await store.queue('keyed').add({ key, number }, { key, id: `${key}/${number}`, ...LIMIT });
      oracle.acknowledged.keyedJobs.set(key, number);
    }
  });
}

export async function completeKeyedJob(store, job) {
  const { key, number } = job.value;
  if (job.attempt === 1 && number % 3 === 1) throw new Error('A retry must keep its place in the order.');
  await store.transact(async (t) => {
    t.include(job.held, job.done);
    t.put(key, JSON.stringify([...((await t.get(key))?.json() ?? []), number]));
  });
}

/**
 * Returns an operation that makes one request of a user, who moves between the services. A user whose request fails or
 * is degraded does not return, because the store then promises less.
 */
export function createWebSession(store) {
  let degradedCount = 0;
  const sessions = new RegisterStore(store.registers, { ...LIMIT, onDegraded: () => degradedCount++ });
  return async ({ value }) => {
    const user = oracle.idleUsers.shift() ?? { id: `user${value}`, saved: null, isLoggedOut: false };
    const degradedBefore = degradedCount;
    const found = await sessions.get(user.id);
    if (degradedCount === degradedBefore && (found?.saved ?? null) !== user.saved)
      oracle.fail('Web session', `${JSON.stringify(user)} read ${JSON.stringify(found)}`);
    if (user.isLoggedOut) return;
    user.isLoggedOut = user.saved !== null && value % 3 === 0;
    user.saved = user.isLoggedOut ? null : value;
    if (user.isLoggedOut) await sessions.destroy(user.id);
    // After a logout, this is the save of a concurrent request, which must not bring the session back.
    const cookie = { originalMaxAge: SESSION_MS, maxAge: SESSION_MS, expires: new Date(Date.now() + SESSION_MS) };
    await sessions.set(user.id, Object.assign(found ?? {}, { cookie, saved: value }));
    if (degradedCount === degradedBefore) oracle.idleUsers.push(user);
  };
}
