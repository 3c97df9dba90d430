/** Three members start together on an empty database. No fault is needed. */
import { postgres, program, scenario, seconds } from '@polder/testing';
import { checkAllMigrated, type Migration } from '../guarantees.ts';

const replicas = await program<Migration>(new URL('knex.mjs', import.meta.url), {
  members: 3,
  hosts: { db: postgres() },
  env: () => ({ DATABASE_URL: 'postgres://postgres@db/postgres' }),
  operation: () => null,
  settled: checkAllMigrated,
});

export default scenario({ replicas, faultPhaseUs: seconds(1) }).eventually('all have migrated', {
  withinUs: seconds(10),
});
