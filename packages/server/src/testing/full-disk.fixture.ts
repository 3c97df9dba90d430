/**
 * Runs a member on a dedicated disk (argv) and fills that disk as fast as possible. Prints the behaviour that a user
 * would observe, as JSON lines. Only tests run this.
 */
import { randomBytes } from 'node:crypto';
import { rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { DiskResult } from '@polder/core';
import { type Member, startMember } from '../embed/member/member.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';

const [disk = ''] = process.argv.slice(2);
/** Stands in for another program's file. It is removed later to free space. */
const OTHERS = join(disk, 'others');
const OTHERS_BYTES = 24 * 1024 * 1024;
const VALUE_BYTES = 100_000;
const WRITERS = 16;
const LOG_BYTES = 512 * 1024;
const acknowledged: string[] = [];

const codeOf = (error: unknown): string => (error as { code: string }).code;
const put = (member: Member, key: string): Promise<string> =>
  member.put(key, randomBytes(VALUE_BYTES)).then(() => {
    acknowledged.push(key);
    return 'done';
  }, codeOf);

async function freeBytes(): Promise<number> {
  const { bavail, bsize } = await statfs(disk);
  return bavail * bsize;
}

function tell(what: string, seen: unknown): void {
  process.stdout.write(`${JSON.stringify([what, seen])}\n`);
}

/** Creates a store, as for a peer's snapshot. */
function makeStore(): Promise<unknown> {
  return new Promise((resolve) => {
    const deliver = (_: number, result: DiskResult): void => resolve('code' in result ? result.code : result.type);
    new LmdbStorage({ directory: disk, owner: 'me', deliver }).create(1, 'store-9-9');
  });
}

async function missing(member: Member): Promise<string[]> {
  const { kvs } = await member.range({ prefix: '' }, { keysOnly: true });
  const found = new Set(kvs.map(({ key }) => Buffer.from(key).toString()));
  return acknowledged.filter((key) => !found.has(key));
}

await writeFile(OTHERS, new Uint8Array(OTHERS_BYTES));
// On a busy machine, responses may be slow.
const options = { dataDirectory: join(disk, 'member'), timing: { proposalTimeoutUs: 30_000_000 } };
const member = await startMember(options);

const outcomes = new Set<string>();
let next = 0;
const write = async (): Promise<void> => {
  for (let outcome = ''; outcome !== 'NoSpace'; outcomes.add(outcome)) outcome = await put(member, `key ${next++}`);
};
let most = 0;
do {
  await Promise.all(Array.from({ length: WRITERS }, write));
  // The store tries to write every second. The log can use the space that a failed attempt releases.
  for (const endMs = performance.now() + 1_200; performance.now() < endMs; most = Math.max(most, await freeBytes())) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  // Until the disk is checked again, a put may be rejected although there is space.
} while ((await put(member, `key ${next++}`)) === 'done');
tell('filling it', [...outcomes].sort());
tell('room for the log', most > LOG_BYTES);
for (let tries = 0; tries < 3; tries++) {
  const before = member.status().appliedIndex;
  await member.delete(acknowledged.shift() ?? '');
  tell('a deletion', member.status().appliedIndex > before);
}
tell('a read', (await member.get(acknowledged.at(-1) ?? ''))?.value.length);
tell('a put', await put(member, 'refused'));

// Use up the very last byte.
await writeFile(join(disk, 'last'), new Uint8Array((await freeBytes()) + VALUE_BYTES)).catch(() => undefined);
// More data than fits on the log's last page.
const waits = Promise.all(Array.from({ length: 200 }, (_, i) => member.delete(`nothing ${i}`)));
tell('no room at all: a read', (await member.get(acknowledged[0] ?? '', { local: true }))?.value.length);
tell('no room at all: another store', await makeStore());
await rm(join(disk, 'last'), { force: true });
await rm(OTHERS);
tell('room again: what waited', await waits.then(() => 'done', codeOf));
while ((await put(member, 'after')) !== 'done') await new Promise((resolve) => setTimeout(resolve, 20));
tell('missing', await missing(member));
await member.close();
tell('stopped', (await member.stopped)?.message ?? 'by its user');
const again = await startMember(options);
tell('missing after a restart', await missing(again));
await again.close();
