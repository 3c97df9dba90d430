import { check, directWorkload, scenario, seconds } from '@polder/core/simulation';
import { program } from '@polder/testing';
import { call, invalid, VALID } from './scenario-parts.ts';

const replicas = await program(new URL('rooms.mjs', import.meta.url), {
  members: 1,
  operation: async ({ key, value }, client) => {
    const path = `/rooms/${key}/holds/${String(value as string)}`;
    if ((await call(client, `PUT ${path}`)).status !== 201) client.fail('taken');
    await new Promise((resolve) => setTimeout(resolve, 120));
    return (await call(client, `DELETE ${path}`)).status === 204 ? 'kept' : 'gone';
  },
});

const holdDurationCheck = check('No early expiry', (history) =>
  history.some(({ type, value }) => type === 'ok' && value === 'gone')
    ? invalid('a room reservation with a 300 ms TTL expired within 120 ms')
    : VALID,
);

export default scenario({ replicas, faultPhaseUs: seconds(1), thinkUs: 100_000 })
  .workload(directWorkload('rooms', 'none', ({ fresh }) => ({ f: 'hold', key: 'r1', value: `guest-${fresh()}` })))
  .check(holdDurationCheck);
