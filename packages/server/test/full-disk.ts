/**
 * Test fixture: runs a member on the dedicated disk given in argv, and fills that disk as fast as possible. Prints the
 * behaviour that a user would observe, as JSON lines.
 */
import { randomBytes } from 'node:crypto';
import { rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { DiskResult } from '@polder/core/internal';
import { type Member, startMember } from '../src/embed/member/member.ts';
import { LmdbStorage } from '../src/storage/lmdb-storage.ts';

const [mountPoint = ''] = process.argv.slice(2);
/** Stands in for another program's file. It is removed later to free space. */
const BALLAST_FILE = join(mountPoint, 'ballast');
const BALLAST_BYTES = 24 * 1024 * 1024;
const VALUE_BYTES = 100_000;
const WRITER_COUNT = 16;
const LOG_HEADROOM_BYTES = 512 * 1024;
const acknowledgedKeys: string[] = [];

const codeOf = (error: unknown): string => (error as { code: string }).code;
const put = (member: Member, key: string): Promise<string> =>
  member.put(key, randomBytes(VALUE_BYTES)).then(() => {
    acknowledgedKeys.push(key);
    return 'done';
  }, codeOf);

async function readFreeBytes(): Promise<number> {
  const { bavail, bsize } = await statfs(mountPoint);
  return bavail * bsize;
}

function report(label: string, observation: unknown): void {
  process.stdout.write(`${JSON.stringify([label, observation])}\n`);
}

/** A member creates a second store like this when it receives a peer's snapshot. */
function createSecondStore(): Promise<unknown> {
  return new Promise((resolve) => {
    const deliver = (_: number, result: DiskResult): void => resolve('code' in result ? result.code : result.type);
    new LmdbStorage({ directory: mountPoint, owner: 'me', deliver }).create(1, 'store-9-9');
  });
}

async function findMissingKeys(member: Member): Promise<string[]> {
  const { kvs } = await member.range({ prefix: '' }, { keysOnly: true });
  const storedKeys = new Set(kvs.map(({ key }) => Buffer.from(key).toString()));
  return acknowledgedKeys.filter((key) => !storedKeys.has(key));
}

await writeFile(BALLAST_FILE, new Uint8Array(BALLAST_BYTES));
// The proposal timeout is long, because responses may be slow on a busy machine.
const options = { dataDirectory: join(mountPoint, 'member'), timing: { proposalTimeoutUs: 30_000_000 } };
const member = await startMember(options);

const outcomes = new Set<string>();
let nextKeyIndex = 0;
const writeUntilFull = async (): Promise<void> => {
  for (let outcome = ''; outcome !== 'NoSpace'; outcomes.add(outcome))
    outcome = await put(member, `key ${nextKeyIndex++}`);
};
let maxFreeBytes = 0;
do {
  await Promise.all(Array.from({ length: WRITER_COUNT }, writeUntilFull));
  // The store retries its write every second, and each failed attempt releases space that the log can use. Sample the
  // free space for just over a second to find its peak.
  for (
    const endMs = performance.now() + 1_200;
    performance.now() < endMs;
    maxFreeBytes = Math.max(maxFreeBytes, await readFreeBytes())
  ) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  // A member may reject a put that would fit, until it next checks the free space. Keep filling if a put succeeds now.
} while ((await put(member, `key ${nextKeyIndex++}`)) === 'done');
report('filling the disk', [...outcomes].sort());
report('room for the log', maxFreeBytes > LOG_HEADROOM_BYTES);
for (let tries = 0; tries < 3; tries++) {
  const appliedIndexBefore = member.status().appliedIndex;
  await member.delete(acknowledgedKeys.shift() ?? '');
  report('a deletion', member.status().appliedIndex > appliedIndexBefore);
}
report('a read', (await member.get(acknowledgedKeys.at(-1) ?? ''))?.value.length);
report('a put', await put(member, 'refused'));

// Use up the very last byte.
await writeFile(join(mountPoint, 'last'), new Uint8Array((await readFreeBytes()) + VALUE_BYTES)).catch(() => undefined);
// These deletes block, because their entries do not all fit on the log's last page.
const blockedDeletes = Promise.all(Array.from({ length: 200 }, (_, i) => member.delete(`nothing ${i}`)));
report('no room at all: a read', (await member.get(acknowledgedKeys[0] ?? '', { local: true }))?.value.length);
report('no room at all: another store', await createSecondStore());
await rm(join(mountPoint, 'last'), { force: true });
await rm(BALLAST_FILE);
report('space freed: previously blocked deletes', await blockedDeletes.then(() => 'done', codeOf));
while ((await put(member, 'after')) !== 'done') await new Promise((resolve) => setTimeout(resolve, 20));
report('missing', await findMissingKeys(member));
await member.put('last batch', new Uint8Array(10 * VALUE_BYTES));
await member.close();
report('stopped', (await member.stopped)?.message ?? 'without an error');
// A start writes the log's last batch again, and must not need space for that.
await writeFile(BALLAST_FILE, new Uint8Array((await readFreeBytes()) - VALUE_BYTES));
const restarted = await startMember(options);
report('missing after a restart', await findMissingKeys(restarted));
await restarted.close();
