/**
 * Checks that the `etcd3` sample in docs/guides/migrating.md compiles, and that its "before" and "after" versions both run.
 */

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
