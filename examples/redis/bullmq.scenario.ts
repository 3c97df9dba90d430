/**
 * Runs two BullMQ workers. Every added job must complete. A job may start only after its delay has passed and its
 * children have finished.
 */
import {
  check,
  crash,
  directWorkload,
  hasOccurred,
  network,
  partition,
  pause,
  program,
  type RedisOptions,
  redis,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';

type State = { completed: string[]; unfinished: number | null; broken: string | null };

const KINDS = ['plain', 'urgent', 'delayed', 'flaky', 'parent'];

const allCompletedCheck = check('Completed', (history, _model, states) => {
  const completedIds = new Set((states as (State | null)[]).flatMap((state) => state?.completed ?? []));
  const lostJob = history.find(({ type, key }) => type === 'ok' && !completedIds.has(key));
  if (lostJob === undefined) return { result: 'valid', sentence: '' };
  return { result: 'invalid', sentence: `${lostJob.key} was added, and never completed` };
});

export async function createBullmqScenario(persistence: NonNullable<RedisOptions['persistence']>) {
  const replicas = await program<State>(new URL('bullmq.mjs', import.meta.url), {
    members: 2,
    hosts: { redis: redis({ persistence }) },
    operation: async ({ f, key }, { fetch }) => {
      const { status } = await fetch(`http://localhost:8080/${f}/${key}`, { method: 'POST' });
      if (status !== 201) throw new Error(`status ${status}`);
      return null;
    },
    always: [{ name: 'In order', holds: (states) => states.find((state) => state?.broken)?.broken ?? true }],
    settled: (states) => (states.slice(0, 2).every((state) => state?.unfinished === 0) ? null : 'jobs are unfinished'),
  });
  return scenario({ replicas, clients: 2, faultPhaseUs: seconds(4), thinkUs: 600_000, timeScaleUs: 400_000 })
    .workload(
      directWorkload('jobs', 'none', ({ draw, fresh }) => ({
        f: KINDS[draw(KINDS.length)] ?? '',
        key: `job-${fresh()}`,
        value: null,
      })),
    )
    .faults(swarm(partition(), network.any(), crash(), pause()))
    .sometimes('a stalled job', hasOccurred('a stalled job'))
    .eventually('all jobs are finished', { withinUs: seconds(120) })
    .check(allCompletedCheck);
}

export default await createBullmqScenario((process.env['KEEPS'] ?? 'always') as 'always');
