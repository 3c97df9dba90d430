/** Runs each JavaScript sample of the manual that is followed by its output, against a cluster of its own. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { documentationPages, readRepoFile, root } from '@polder/test-support/tree';
import { expect, onTestFinished, test } from 'vitest';

const SAMPLE = /^```js\n((?:(?!^```).)*)^```\n\n[^\n]+\n\n```text\n(.*?)^```/gms;
const samples = documentationPages().flatMap((page) =>
  [...readRepoFile(page).matchAll(SAMPLE)].map(([, code = '', output = ''], index) => ({ page, index, code, output })),
);

/** Starts the cluster that the guides assume, and returns one member's address. */
async function startSampleCluster(): Promise<string> {
  const members = await loopbackMembers(3);
  const registers = { buckets: [{ prefix: 'carts/', admits: 'siblings' }] } as const;
  const started = await Promise.all(
    members.map(({ name }) => startMember({ name, members, registers, dataDirectory: temporaryDirectory() })),
  );
  onTestFinished(async () => void (await Promise.all(started.map((member) => member.close()))));
  return `127.0.0.1:${members[0]?.clientPort}`;
}

test('the main guides have such a sample', () => {
  const guides = ['registers', 'store', 'locks', 'queues', 'schedules', 'service-discovery', 'resilience'];
  const expected = ['README.md', ...guides.map((name) => `docs/guides/${name}.md`)];
  expect(samples.map(({ page }) => page)).toEqual(expect.arrayContaining(expected));
});

test.each(samples)('sample $index of $page prints the documented output, and exits', async ({ code, output }) => {
  const program = code.includes('127.0.0.1:2379') ? code.replace('127.0.0.1:2379', await startSampleCluster()) : code;
  const args = ['--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: root, timeout: 120_000 });
  expect(stdout).toBe(output);
});
