/** Checks that the samples in docs/guides/migrating.md for `etcd3`, Redlock and node-cron compile and run. */

import { loopbackMembers } from '@polder/test-support/ports';
import { expect, it } from 'vitest';
import { readSamples, runSamples } from './run-samples.test-support.ts';

it('the sample for migrating from etcd3 compiles and behaves as documented', async () => {
  const [sample = ''] = await readSamples('guides/migrating');
  const members = await loopbackMembers(1);
  const outputLines = await runSamples(
    'migrating',
    `
import { connect } from '@polder/client';
import { startMember } from '@polder/server';
import { Etcd3 } from 'etcd3';

await startMember({ name: 'm1', members: ${JSON.stringify(members)} });
const address = 'here';
const rebuildIndex = async (signal?: AbortSignal) => console.log('index', signal?.aborted);
const runCron = async (_: AbortSignal) => console.log('after: elected');
${sample.replaceAll('10.0.0.1:2379', `127.0.0.1:${members[0]?.clientPort}`)}
// The two libraries hold separate elections, so etcd3's candidate still leads after Polder's has been elected.
const observer = await client.election('cron').observe();
console.log('old leader', observer.leader());
`,
  );
  for (const line of ['index undefined', 'index false', 'before: elected', 'after: elected', 'old leader here'])
    expect(outputLines).toContain(line);
});

it('the samples for migrating from Redlock and node-cron take a lock and run a task', async () => {
  const samples = await readSamples('guides/migrating');
  const findSample = (call: string): string => samples.find((sample) => sample.includes(call)) ?? '';
  const outputLines = await runSamples(
    'migrating-recipes',
    `
import { inProcess } from '@polder/client';
import { startMember } from '@polder/server';

const store = inProcess(await startMember({ name: 'm1', members: ${JSON.stringify(await loopbackMembers(1))} }));
const writeReport = async ({ signal, token }: { signal: AbortSignal; token: number }) =>
  console.log('report', signal.aborted, token > 0);
const controller = new AbortController();
const { signal } = controller;
const task = async () => {
  console.log('task');
  controller.abort();
};
${findSample("store.lock('report'")}
${findSample("store.schedule('report'").replace('0 3 * * *', '* * * * * *')}
`,
  );
  expect(outputLines).toEqual(['report false true', 'task', '']);
});
