import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Member, startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MemberListener } from './member-listener.ts';
import { RevisionLog } from './revision-log.ts';

let directory: string;
let clientPort: number;
let member: Member;
let failures: string[];
let log: RevisionLog;
let listenerDone: Promise<void>;
const stopController = new AbortController();

/** Starts the member without a data directory, so a restart loses all its data. */
async function start(): Promise<void> {
  member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort }] });
}

beforeEach(async () => {
  directory = temporaryDirectory();
  clientPort = await freePort();
  await start();
  failures = [];
  log = new RevisionLog(join(directory, 'revisions.jsonl'), failures);
  listenerDone = new MemberListener({ name: 'm1', url: `http://127.0.0.1:${clientPort}` }, log).listen(
    stopController.signal,
  );
});

afterEach(async () => {
  stopController.abort();
  await listenerDone;
  await member.close();
});

test('receives every change, and detects a stale state after a restart', async () => {
  for (const value of ['1', '2', '3']) await member.put('a', value);
  await member.delete('a');
  await expect.poll(() => log.watchedRevision).toBe(5);
  expect(failures).toEqual([]);
  await member.close();
  await start();
  await member.put('b', '1');
  await expect
    .poll(() => failures.join('\n'))
    .toMatch(/m1 accepts a watch at revision [12], after it had shown 5, so it/);
  await expect.poll(() => failures.join('\n')).toMatch(/m1 answers a read at revision 2, after it had shown 5\./);
  stopController.abort();
  await listenerDone;
  await log.close();
  expect(readFileSync(join(directory, 'revisions.jsonl'), 'utf8')).toContain('{"revision":5,"key":"a","value":null}');
});
