/**
 * `node examples/sqlite/archive.ts 5000` stores 5,000 MB in a replicated SQLite database. Each of the three processes
 * has only 200 MB of heap. During the writes, the script deploys three versions of the program and simulates the loss
 * of a machine. It then restores a backup into a new cluster. Every acknowledged document must survive.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { restoreSqlite } from '@polder/server/sqlite';

const MEMBER_SCRIPT = fileURLToPath(new URL('member.ts', import.meta.url));
const DOCUMENT_BYTES = 100_000;
const HEAP_MB = 200;

class Member {
  readonly #process: ChildProcess;
  readonly #pendingCalls = new Map<number, PromiseWithResolvers<unknown>>();
  readonly ready: Promise<unknown>;
  #lastId = 0;

  constructor(options: object, version: number) {
    const execArgv = [`--max-old-space-size=${HEAP_MB}`];
    this.#process = fork(MEMBER_SCRIPT, [JSON.stringify(options), String(version)], { execArgv });
    this.ready = this.#waitForResponse(0);
    this.#process.on('message', ([id, result, error]: [number, unknown, string?]) => {
      const pendingCall = this.#pendingCalls.get(id);
      if (error === undefined) pendingCall?.resolve(result);
      else pendingCall?.reject(new Error(error));
    });
    this.#process.on('exit', () => {
      for (const { reject } of this.#pendingCalls.values()) reject(new Error('the process ended'));
    });
  }

  #waitForResponse(id: number): Promise<unknown> {
    const pendingCall = Promise.withResolvers<unknown>();
    this.#pendingCalls.set(id, pendingCall);
    return pendingCall.promise.finally(() => this.#pendingCalls.delete(id));
  }

  call(name: string, ...values: unknown[]): Promise<unknown> {
    const id = ++this.#lastId;
    this.#process.send([id, name, ...values]);
    return this.#waitForResponse(id);
  }

  async stop(): Promise<void> {
    const exit = once(this.#process, 'exit');
    await this.call('stop').catch(() => undefined);
    await exit;
  }

  async kill(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const exit = once(this.#process, 'exit');
    this.#process.kill('SIGKILL');
    await exit;
  }
}

/** Retries while the new process is still starting. */
async function retry(work: () => Promise<unknown>): Promise<void> {
  for (let attemptsLeft = 100; attemptsLeft > 0; attemptsLeft--) {
    try {
      await work();
      return;
    } catch (error) {
      if (attemptsLeft === 1) throw error;
      await setTimeout(200);
    }
  }
}

/** Returns the archive's final document and byte counts. `log` receives a progress message per step. */
export async function runArchive(megabytes: number, firstPort: number, log: (text: string) => void): Promise<unknown> {
  const root = await mkdtemp(join(tmpdir(), 'polder-archive-'));
  const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1, peerPort: firstPort + index }));
  const runningMembers = new Map<string, Member>();
  const start = async (name: string, version: number, extra: object = {}): Promise<void> => {
    const member = new Member({ name, members, dataDirectory: join(root, name), logLevel: 'error', ...extra }, version);
    runningMembers.set(name, member);
    await member.ready;
  };
  const getMember = (name: string): Member => runningMembers.get(name) as Member;
  const documentsPerFill = Math.ceil((megabytes * 1_000_000) / DOCUMENT_BYTES / 4);
  let documentCount = 0;
  /** Adds a quarter of the documents through the named member. */
  const fill = async (name: string): Promise<void> => {
    const from = documentCount;
    documentCount += documentsPerFill;
    await getMember(name).call('fill', from, from + documentsPerFill, DOCUMENT_BYTES);
  };
  const logProgress = async (step: string): Promise<void> => {
    const heaps = await Promise.all([...runningMembers.values()].map((each) => each.call('heap')));
    log(
      `${step}: ${documentCount} documents, heaps of ${heaps.map((heap) => Math.round(Number(heap) / 1e6)).join(', ')} MB`,
    );
  };
  try {
    await Promise.all(members.map(({ name }) => start(name, 1)));
    await fill('a');
    await logProgress('first version');
    for (const version of [2, 3]) {
      const pendingFill = fill('a');
      for (const name of ['c', 'b']) {
        await getMember(name).stop();
        await start(name, version);
      }
      await pendingFill;
      await getMember('a').stop();
      await start('a', version);
      await logProgress(`deployed version ${version}`);
    }
    await getMember('c').kill();
    runningMembers.delete('c');
    await rm(join(root, 'c'), { recursive: true });
    const pendingFill = fill('a');
    const replacement = { name: 'd', id: 4, peerPort: firstPort + 3 };
    const pendingStart = start('d', 3, { members: [replacement], join: true });
    await retry(() => getMember('a').call('replace', 'c', { peerHost: '127.0.0.1', peerPort: replacement.peerPort }));
    await Promise.all([pendingFill, pendingStart]);
    await logProgress('replaced a lost machine');

    const file = join(root, 'backup.sqlite');
    await getMember('b').call('backup', file);
    await Promise.all([...runningMembers.values()].map((each) => each.stop()));
    runningMembers.clear();
    const restoredOptions = (name: string) => ({ dataDirectory: join(root, 'new', name), name });
    for (const { name } of members) await restoreSqlite({ file, ...restoredOptions(name) });
    await Promise.all(members.map(({ name }) => start(name, 3, restoredOptions(name))));
    await logProgress('restored from a backup');
    const [totals] = (await getMember('c').call('count')) as { documents: number }[];
    if (totals?.documents !== documentCount)
      throw new Error(`${documentCount} documents were acknowledged, but ${totals?.documents} were found`);
    return totals;
  } finally {
    await Promise.all([...runningMembers.values()].map((each) => each.kill()));
    await rm(root, { recursive: true, force: true });
  }
}

const [, script = '', megabytes = '200'] = process.argv;
if (script.endsWith('archive.ts')) console.log(await runArchive(Number(megabytes), 7301, console.log));
