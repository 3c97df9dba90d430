/** A service that acquires a lock with one Redis command, and sets the lock's expiry with a second command. */
import { check, crash, directWorkload, program, redis, scenario, seconds } from '@polder/testing';

const locksExpireCheck = check('Locks expire', (history) => {
  // If the lock is taken, the service responds with the holder's token.
  const rejections = history.filter(({ type, value }) => type === 'ok' && value !== 'built' && value !== '');
  const lateRejection = rejections.find((a) =>
    rejections.some((b) => a.value === b.value && a.time > b.time + seconds(2)),
  );
  if (lateRejection === undefined) return { result: 'valid', sentence: '' };
  return { result: 'invalid', sentence: `${lateRejection.value} has held a lock of 1 s for more than 2 s` };
});

export async function createReportsScenario(isCorrected: boolean) {
  const replicas = await program(new URL('reports.mjs', import.meta.url), {
    members: 2,
    hosts: { redis: redis({ reliable: true }) },
    env: () => ({ REDIS_URL: 'redis://redis', CORRECTED: isCorrected ? 'yes' : '' }),
    operation: async (_operation, { fetch }) => {
      const response = await fetch('http://localhost:8080/', { method: 'POST' });
      if (response.status === 503) throw new Error('Redis does not answer');
      return response.text();
    },
  });
  const latency = { type: 'uniform', minUs: 2_000, maxUs: 8_000 } as const;
  return scenario({ replicas, latency, faultPhaseUs: seconds(3), thinkUs: 300_000 })
    .workload(directWorkload('reports', 'none', () => ({ f: 'build', key: '', value: null })))
    .faults(crash())
    .check(locksExpireCheck);
}

export default await createReportsScenario(process.env['CORRECTED'] !== undefined);
