import { check, crash, directWorkload, disk, scenario, seconds } from '@polder/core/simulation';
import { program } from '@polder/testing';
import { call, invalid, VALID } from './scenario-parts.ts';

const replicas = await program(new URL('audit.mjs', import.meta.url), {
  members: 1,
  operation: async ({ value }, client) => (await call(client, 'POST /', { user: value, action: 'login' })).status,
});

const acceptedCheck = check('Accepted', (history) =>
  history.some(({ type, value }) => type === 'ok' && value !== 201) ? invalid('an entry was rejected') : VALID,
);

export default scenario({ replicas, faultPhaseUs: seconds(1), thinkUs: 20_000 })
  .workload(directWorkload('audit', 'none', ({ fresh }) => ({ f: 'note', key: '', value: `user-${fresh()}` })))
  .faults(crash(), disk.slow())
  .check(acceptedCheck);
