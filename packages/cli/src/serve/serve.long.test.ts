import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AssertionError, PolderError } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { expect, test } from 'vitest';
import { memberError, serve } from './serve.ts';
import { resolveServeConfig } from './serve-config.ts';

test('a startup error includes the error code to look up in the documentation', async () => {
  const directory = temporaryDirectory();
  const data = join(directory, 'file');
  writeFileSync(data, '');
  const flags = { name: 'm1', members: 'm1=1@127.0.0.1:1/127.0.0.1:2', data };
  await expect(serve(resolveServeConfig(flags, {}), false)).rejects.toMatchObject({
    message: `m1 did not start (NotADirectory): ${data} is not a directory. Choose another data directory.`,
    exitCode: 1,
  });
});

test.runIf(process.platform === 'linux')('reports a data directory that cannot be created', async () => {
  const flags = { name: 'm1', members: 'm1=1@127.0.0.1:1/127.0.0.1:2', data: '/proc/polder/data' };
  await expect(serve(resolveServeConfig(flags, {}), false)).rejects.toThrow(
    'm1 did not start (ReadOnlyDirectory): Cannot create /proc/polder/data (ENOENT).',
  );
});

test.each([
  ['(DataDiffers): why', 1, Object.assign(new AssertionError('why'), { code: 'DataDiffers' })],
  ['(AssertionError): why', 1, new AssertionError('why')],
  ['(Removed): why', 4, new PolderError('Removed', 'why')],
  ['(PortInUse): why', 1, new PolderError('PortInUse', 'why', { cause: new Error('listen EADDRINUSE') })],
  [': why', 1, new Error('why')],
])('an error is reported as "%s" with exit code %i', (text, exitCode, error) => {
  const message = text.startsWith(':') ? `m1 stopped${text}` : `m1 stopped ${text}`;
  expect(memberError('m1 stopped', error)).toMatchObject({ message, exitCode });
});

test('SIGTERM cleanly aborts a startup that is waiting to be admitted to the cluster', async () => {
  const members = await loopbackMembers(2);
  const lines: string[] = [];
  const existingListeners = process.listeners('SIGTERM');
  const logTo = {
    write: (line: string): void => {
      lines.push(line);
      // Call the SIGTERM listener of `serve` directly, so that the test runner's own listener is not triggered.
      const [listener] = process.listeners('SIGTERM').filter((each) => !existingListeners.includes(each));
      if (line.includes('AwaitsAdmission')) listener?.('SIGTERM');
    },
  };
  await serve({ name: 'm1', members, dataDirectory: temporaryDirectory(), replace: true, logTo }, false);
  expect(lines.join()).toContain('AwaitsAdmission');
  expect(lines.join()).not.toContain('"started"');
});
