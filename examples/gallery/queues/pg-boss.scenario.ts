/** Runs two workers. Every accepted job must eventually complete. */
import { crash, partition, postgres, program, scenario, seconds, swarm } from '@polder/testing';
import { addJob, env, jobWorkload } from './scenario.ts';

interface Ledger {
  readonly accepted: readonly string[];
  readonly done: readonly string[];
}

const database = postgres();
const replicas = await program<Ledger>(new URL('pg-boss.mjs', import.meta.url), {
  members: 2,
  hosts: { db: database, ledger: { file: new URL('ledger.mjs', import.meta.url), reliable: true } },
  env,
  operation: async (operation, client) => {
    await addJob(operation, client);
    await client.fetch(`http://ledger/accepted/${operation.key}`);
    return null;
  },
  settled: (states) => {
    const ledger = states.at(-1);
    if (!ledger?.accepted.length) return 'no job was accepted';
    const missing = ledger.accepted.find((key) => !ledger.done.includes(key));
    return missing === undefined ? null : `${missing} was accepted and is not done`;
  },
});

export default scenario({ replicas, faultPhaseUs: seconds(3), thinkUs: 500_000 })
  .workload(jobWorkload)
  .faults(swarm(database.lostCommit(), crash(), partition()))
  .eventually('all jobs are done', { withinUs: seconds(60) });
