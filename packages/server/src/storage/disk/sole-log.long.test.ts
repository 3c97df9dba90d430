import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, track } from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, expect, test } from 'vitest';
import { startMember, text } from '../../index.ts';
import { realFileSystem } from './file-system.ts';
import { type Identity, readIdentity, writeIdentity } from './identity.ts';

afterEach(closeMembers);

const start = (dataDirectory: string, options = {}) => track(startMember({ dataDirectory, ...options }));
const textOf = (entry: { value: Uint8Array | null } | null) => entry?.value && text(entry.value);

function findLastSegment(directory: string): string {
  const numbers = readdirSync(directory).map((name) => Number(/^log-(\d+)\.wal$/.exec(name)?.[1] ?? 0));
  return join(directory, `log-${Math.max(...numbers)}.wal`);
}

function flipBit(directory: string, findOffset: (bytes: Buffer) => number): void {
  const path = findLastSegment(directory);
  const bytes = readFileSync(path);
  const offset = findOffset(bytes);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
  writeFileSync(path, bytes);
}

const inLastWrite = (bytes: Buffer) => bytes.lastIndexOf('last write');

test.each(['raft', 'paxos'])(
  'a single %s member refuses a damaged last write after a clean stop',
  async (consensus) => {
    const directory = temporaryDirectory();
    const member = await start(directory, { consensus });
    await member.put('key', 'last write');
    await member.close();
    flipBit(directory, inLastWrite);
    await expect(start(directory, { consensus })).rejects.toMatchObject({ code: 'CorruptLog' });
  },
);

test.each<[string, (bytes: Buffer) => Uint8Array]>([
  ['zeroed', (bytes) => bytes.fill(0, inLastWrite(bytes))],
  ['cut off', (bytes) => bytes.subarray(0, inLastWrite(bytes))],
])('a single member refuses a log whose end is %s, until the operator accepts the loss (L15)', async (_, damage) => {
  const directory = temporaryDirectory();
  const member = await start(directory, { storage: 'memory' });
  for (const value of ['first write', 'last write']) await member.put('key', value);
  await member.close();
  const path = findLastSegment(directory);
  writeFileSync(path, damage(readFileSync(path)));
  await expect(start(directory, { storage: 'memory' })).rejects.toThrow(/durable bytes.*trustLog/);
  for (const trustLog of [true, false]) {
    await using restarted = await start(directory, { storage: 'memory', trustLog });
    expect(textOf(await restarted.get('key'))).toBe('first write');
  }
});

test('a member of a cluster fetches a damaged last write from its peers', async () => {
  const [root, members] = [temporaryDirectory(), await loopbackMembers(3)];
  const startNamed = (name: string) => start(join(root, name), { name, members });
  const [, , m3] = await Promise.all([startNamed('m1'), startNamed('m2'), startNamed('m3')]);
  await expect.poll(() => m3.put('key', 'last write')).toBeDefined();
  await m3.close({ graceful: false });
  flipBit(join(root, 'm3'), (bytes) => bytes.length - 1);
  const restarted = await startNamed('m3');
  await expect.poll(async () => textOf(await restarted.get('key'))).toBe('last write');
});

async function writeRegisters(fillCount: number) {
  const directory = temporaryDirectory();
  const member = await start(directory);
  await member.registers.write('key', 'first write');
  for (let i = 0; i < fillCount; i++) await member.registers.write(`fill/${i}`, new Uint8Array(1_000_000));
  await member.registers.write('key', 'last write');
  await member.close();
  const read = async () => {
    await using restarted = await start(directory);
    return await restarted.registers.read('key');
  };
  return { registersDirectory: join(directory, 'registers'), read };
}

test("a single member's registers refuse a damaged last write", async () => {
  const { registersDirectory, read } = await writeRegisters(0);
  flipBit(registersDirectory, inLastWrite);
  await expect(read()).rejects.toThrow(/is damaged/);
});

test.each([0, 20])("a single member's registers wait for their last segment (%i MB)", async (fillCount) => {
  const { registersDirectory, read } = await writeRegisters(fillCount);
  const path = findLastSegment(registersDirectory);
  renameSync(path, `${registersDirectory}.lost`);
  await expect(read()).rejects.toThrow(`${basename(path)} at byte 0 is damaged or missing`);
  renameSync(`${registersDirectory}.lost`, path);
  expect(textOf(await read())).toBe('last write');
});

test('a directory without the mark opens, and gets it', async () => {
  const { registersDirectory, read } = await writeRegisters(0);
  const { logEnd, ...unmarked } = (await readIdentity(registersDirectory, realFileSystem)) as Identity;
  await writeIdentity(registersDirectory, unmarked, realFileSystem);
  expect(textOf(await read())).toBe('last write');
  expect([logEnd, (await readIdentity(registersDirectory, realFileSystem))?.logEnd]).toMatchObject([
    { segment: 1 },
    { segment: 1 },
  ]);
});
