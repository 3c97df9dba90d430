/** Tests `startReplicatedOnDisk` with a state machine that appends one JSON line to a file for each commit. */
import { appendFileSync, existsSync, readdirSync, readFileSync, truncateSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LocalNetwork } from '../../../host/local-network.ts';
import type { MemberEnvironment } from '../../../host/options.ts';
import { restoreReplicated } from '../backup.ts';
import type { Replicated } from '../replicated.ts';
import type { DiskStateMachine } from '../state-machine.ts';
import { startReplicatedOnDisk } from './replicated-on-disk.ts';

class WordList implements DiskStateMachine<string, number, readonly string[]> {
  #file = '';
  #words: string[] = [];
  #committedCount = 0;

  open(directory: string): Uint8Array | null {
    this.#file = join(directory, 'words');
    if (!existsSync(this.#file)) return null;
    const lines = readFileSync(this.#file, 'utf8').trimEnd().split('\n');
    const commits = lines.map((line) => JSON.parse(line) as { words: string[]; record: string });
    this.#words = commits.flatMap(({ words }) => words);
    this.#committedCount = this.#words.length;
    return Buffer.from(commits.at(-1)?.record ?? '', 'base64');
  }

  apply(word: string): number {
    return this.#words.push(word);
  }

  commit(record: Uint8Array): void {
    const words = this.#words.slice(this.#committedCount);
    appendFileSync(this.#file, `${JSON.stringify({ words, record: Buffer.from(record).toString('base64') })}\n`);
    this.#committedCount = this.#words.length;
  }

  view(): readonly string[] {
    return this.#words;
  }

  *copy(): Iterable<Uint8Array> {
    const bytes = readFileSync(this.#file);
    for (let offset = 0; offset < bytes.length; offset += 1_000) yield bytes.subarray(offset, offset + 1_000);
  }

  async restore(directory: string, copy: AsyncIterable<Uint8Array>): Promise<void> {
    const chunks: Uint8Array[] = [];
    for await (const chunk of copy) chunks.push(chunk);
    await writeFile(join(directory, 'words'), Buffer.concat(chunks));
  }

  close(): void {}
}

let directory = '';
let runningMembers: Replicated<string, number, readonly string[]>[] = [];
const network = new LocalNetwork();
const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
/** Keeps the log short, so that a member needs a snapshot to catch up after downtime. */
const SHORT_LOG = { snapshotEntries: 10, trailingEntries: 1, checkpoints: { checkpointUs: 10_000 } };

async function start(
  name: string,
  logLimits: MemberEnvironment['sizes'] = SHORT_LOG,
  extraOptions = {},
): Promise<Replicated<string, number, readonly string[]>> {
  const options = {
    name,
    members,
    network,
    dataDirectory: join(directory, name),
    stateMachine: () => new WordList(),
    ...extraOptions,
  };
  const member = await startReplicatedOnDisk(options, { sizes: logLimits });
  runningMembers.push(member);
  return member;
}

beforeEach(() => {
  directory = temporaryDirectory();
  runningMembers = [];
});

afterEach(async () => {
  await Promise.all(runningMembers.map((member) => member.close({ graceful: false })));
});

it('resumes from its last commit, and replays the rest of the log', async () => {
  // Keep the whole log, so that lost commits can be replayed.
  const startAll = () =>
    Promise.all(['a', 'b', 'c'].map((name) => start(name, { checkpoints: SHORT_LOG.checkpoints })));
  const [a, b, c] = await startAll();
  for (let wordIndex = 0; wordIndex < 30; wordIndex++) await a?.propose(`word ${wordIndex}`);
  await Promise.all([a, b, c].map((member) => member?.close({ graceful: false })));
  // Simulate a crash that lost the last commits.
  const storeDirectory = join(
    directory,
    'a',
    readdirSync(join(directory, 'a')).find((name) => name.startsWith('store-')) ?? '',
  );
  const file = join(storeDirectory, 'words');
  const lines = readFileSync(file, 'utf8').split('\n');
  truncateSync(file, lines.slice(0, -2).join('\n').length + 1);

  const [restarted] = await startAll();
  expect(await restarted?.read((words) => words.length)).toBe(30);
  expect(restarted?.readLocal((words) => new Set(words).size)).toBe(30);
});

it('sends a snapshot to a member that has fallen behind the start of the log', async () => {
  const [a, , c] = await Promise.all(['a', 'b', 'c'].map((name) => start(name)));
  await a?.propose('first');
  await c?.close({ graceful: false });
  for (let wordIndex = 0; wordIndex < 200; wordIndex++) {
    await a?.propose(`word ${wordIndex} ${'x'.repeat(500)}`);
    await setImmediate();
  }
  const restarted = await start('c');
  await a?.propose('last');
  await expect.poll(() => restarted.readLocal((words) => words.length)).toBe(202);
  expect(restarted.readLocal((words) => words)).toEqual(a?.readLocal((words) => words));
});

it('starts a new cluster from a backup', async () => {
  const a = await start('a', SHORT_LOG, { members: members.slice(0, 1) });
  for (const word of ['one', 'two', 'three']) await a.propose(word);
  await a.backup(join(directory, 'backup'));
  const options = { file: join(directory, 'backup'), dataDirectory: join(directory, 'b'), name: 'b' };
  await restoreReplicated({ ...options, stateMachine: () => new WordList() });
  const b = await start('b', SHORT_LOG, { members: members.slice(1, 2), network: new LocalNetwork() });
  expect(await b.propose('four')).toBe(4);
  expect(b.readLocal((words) => words)).toEqual(['one', 'two', 'three', 'four']);
});

it('rejects a directory that an in-memory state machine has used', async () => {
  const { startReplicated } = await import('../replicated.ts');
  const dataDirectory = join(directory, 'alone');
  const inMemory = { apply: (word: string) => word.length, snapshot: () => 1, restore: () => undefined, view: () => 1 };
  const inMemoryMember = await startReplicated(
    { dataDirectory, stateMachine: () => inMemory },
    { sizes: { snapshotEntries: 2 } },
  );
  // Wait until a second snapshot starts. Only then is the first one certain to be recorded in the log.
  const snapshots = new Set<string>();
  while (snapshots.size < 2) {
    for (const name of readdirSync(dataDirectory)) if (/^snapshot-\d+$/.test(name)) snapshots.add(name);
    await inMemoryMember.propose('word');
  }
  await inMemoryMember.close();
  const startPromise = startReplicatedOnDisk({ dataDirectory, stateMachine: () => new WordList() });
  await expect(startPromise).rejects.toMatchObject({ code: 'WrongStorage' });
});
