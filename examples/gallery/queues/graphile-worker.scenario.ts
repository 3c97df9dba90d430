/** Runs one worker, whose PostgreSQL connections are reset during commits. */
import { postgres, program, scenario, seconds } from '@polder/testing';
import { addJob, env, jobWorkload } from './scenario.ts';

const database = postgres();
const replicas = await program<{ done: number; reported: boolean }>(new URL('graphile-worker.mjs', import.meta.url), {
  members: 1,
  hosts: { db: database },
  env,
  operation: addJob,
  settled: ([state]) => (state?.done || state?.reported ? null : 'no job is done, and no error is reported'),
});

export default scenario({ replicas, clients: 1, faultPhaseUs: seconds(3), thinkUs: 500_000 })
  .workload(jobWorkload)
  .faults(database.lostCommit())
  .eventually('the worker works or reports an error', { withinUs: seconds(10) });
