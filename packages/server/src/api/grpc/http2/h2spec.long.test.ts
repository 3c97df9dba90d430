import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { createReader } from '../../../../test/api/grpc/http2/raw-client.ts';
import { ServerConnection } from './connection.ts';
import { encodeHeaders } from './hpack.ts';
import type { ServerStream } from './stream.ts';

/** The h2spec cases that are expected to fail, and why. */
const EXPECTED_FAILURES: Readonly<Record<string, string>> = {
  'http2/5.1/11': 'DATA on a closed stream resets only that stream, because other streams share the connection',
  'http2/5.1/12': 'HEADERS on a closed stream resets only that stream',
  'http2/5.1.1/2': 'a stream id lower than the previous one resets only that stream',
  'http2/5.3.1/1': 'RFC 9113 deprecates priorities, so they are ignored',
  'http2/5.3.1/2': 'priorities are ignored',
};

const OK = encodeHeaders({ ':status': 200 });

/** Runs h2spec. Resolves with true if it could be started, regardless of its exit code. */
function runH2spec(...options: string[]): Promise<boolean> {
  return new Promise((resolve) => {
    execFile('h2spec', options, (error) => resolve(error === null || typeof error.code === 'number'));
  });
}

const hasH2spec = await runH2spec('--version');
if (!hasH2spec) console.warn('SKIPPED: no h2spec on PATH (github.com/summerwind/h2spec); its test did not run');

test.skipIf(!hasH2spec)('h2spec reports only the expected failures', async () => {
  const serve = (stream: ServerStream): void =>
    stream.read(
      createReader({
        onEnd: () => {
          stream.respond(OK);
          stream.write(Buffer.from('answer'));
          stream.end();
        },
      }),
    );
  const server = createServer((socket) => new ServerConnection(socket, { serve }));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const directory = temporaryDirectory();
  try {
    const reportPath = join(directory, 'report.xml');
    await runH2spec('--strict', '--port', `${(server.address() as AddressInfo).port}`, '--junit-report', reportPath);
    const failed = parseFailedCases(readFileSync(reportPath, 'utf8'));
    expect(failed.filter((id) => EXPECTED_FAILURES[id] === undefined)).toEqual([]);
  } finally {
    server.close();
  }
});

/** Returns ids such as `http2/5.1/11`: the section, and the number of the case in it. */
function parseFailedCases(report: string): string[] {
  const sections = report.matchAll(/<testsuite [^>]*package="([^"]*)"[^>]*>([^]*?)<\/testsuite>/g);
  return [...sections].flatMap(([, section, cases = '']) =>
    [...cases.matchAll(/<testcase [^>]*>([^]*?)<\/testcase>/g)].flatMap(([, result = ''], index) =>
      /<(error|failure)>/.test(result) ? [`${section}/${index + 1}`] : [],
    ),
  );
}
