/**
 * `node examples/sqlite/archive.ts 5000` keeps 5,000 MB in a replicated SQLite on three processes that have 200 MB of heap
 * each. Meanwhile it deploys the program three times, loses a machine, and moves to a new cluster from a backup. Whatever was
 * acknowledged must still be there.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { restoreSqlite } from '@polder/server/sqlite';

const MEMBER = fileURLToPath(new URL('member.ts', import.meta.url));
const DOCUMENT_BYTES = 100_000;
const HEAP_MB = 200;

class Member {
  readonly #process: ChildProcess;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  readonly ready: Promise<unknown>;
  #lastId = 0;

  constructor(options: object, version: number) {
    const execArgv = [`--max-old-space-size=${HEAP_MB}`, '--disable-warning=ExperimentalWarning'];
    this.#process = fork(MEMBER, [JSON.stringify(options), String(version)], { execArgv });
    this.ready = this.#await(0);
    this.#process.on('message', ([id, result, error]: [number, unknown, string?]) => {
      const waiting = this.#waiting.get(id);
      if (error === undefined) waiting?.resolve(result);
      else waiting?.reject(new Error(error));
    });
    this.#process.on('exit', () => {
      for (const { reject } of this.#waiting.values()) reject(new Error('the process ended'));
    });
  }

  #await(id: number): Promise<unknown> {
    const waiting = Promise.withResolvers<unknown>();
    this.#waiting.set(id, waiting);
    return waiting.promise.finally(() => this.#waiting.delete(id));
  }

  do(name: string, ...values: unknown[]): Promise<unknown> {
    const id = ++this.#lastId;
    this.#process.send([id, name, ...values]);
    return this.#await(id);
  }

  async stop(): Promise<void> {
    const exit = once(this.#process, 'exit');
    await this.do('stop').catch(() => undefined);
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
  for (let left = 100; left > 0; left--) {
    try {
      await work();
      return;
    } catch (error) {
      if (left === 1) throw error;
      await setTimeout(200);
    }
  }
}

/** Returns the archive's final document and byte counts. `log` receives a progress message per step. */
export async function runArchive(megabytes: number, firstPort: number, log: (text: string) => void): Promise<unknown> {
  const root = await mkdtemp(join(tmpdir(), 'polder-archive-'));
  const members = ['a', 'b', 'c'].map((name, at) => ({ name, id: at + 1, peerPort: firstPort + at }));
  const running = new Map<string, Member>();
  const start = async (name: string, version: number, extra: object = {}): Promise<void> => {
    const member = new Member({ name, members, dataDirectory: join(root, name), logLevel: 'error', ...extra }, version);
    running.set(name, member);
    await member.ready;
  };
  const member = (name: string): Member => running.get(name) as Member;
  const part = Math.ceil((megabytes * 1_000_000) / DOCUMENT_BYTES / 4);
  let documents = 0;
  /** Adds a quarter of the documents at this member. */
  const fill = async (name: string): Promise<void> => {
    const from = documents;
    documents += part;
    await member(name).do('fill', from, from + part, DOCUMENT_BYTES);
  };
  const show = async (what: string): Promise<void> => {
    const heaps = await Promise.all([...running.values()].map((each) => each.do('heap')));
    log(
      `${what}: ${documents} documents, heaps of ${heaps.map((heap) => Math.round(Number(heap) / 1e6)).join(', ')} MB`,
    );
  };
  try {
    await Promise.all(members.map(({ name }) => start(name, 1)));
    await fill('a');
    await show('first version');
    for (const version of [2, 3]) {
      const filling = fill('a');
      for (const name of ['c', 'b']) {
        await member(name).stop();
        await start(name, version);
      }
      await filling;
      await member('a').stop();
      await start('a', version);
      await show(`deployed version ${version}`);
    }
    await member('c').kill();
    running.delete('c');
    await rm(join(root, 'c'), { recursive: true });
    const filling = fill('a');
    const replacement = { name: 'd', id: 4, peerPort: firstPort + 3 };
    const starting = start('d', 3, { members: [replacement], join: true });
    await retry(() => member('a').do('replace', 'c', { peerHost: '127.0.0.1', peerPort: replacement.peerPort }));
    await Promise.all([filling, starting]);
    await show('replaced a lost machine');

    const file = join(root, 'backup.sqlite');
    await member('b').do('backup', file);
    await Promise.all([...running.values()].map((each) => each.stop()));
    running.clear();
    const fresh = (name: string) => ({ dataDirectory: join(root, 'new', name), name });
    for (const { name } of members) await restoreSqlite({ file, ...fresh(name) });
    await Promise.all(members.map(({ name }) => start(name, 3, fresh(name))));
    await show('restored from a backup');
    const [found] = (await member('c').do('count')) as { documents: number }[];
    if (found?.documents !== documents)
      throw new Error(`${documents} documents were acknowledged, but ${found?.documents} were found`);
    return found;
  } finally {
    await Promise.all([...running.values()].map((each) => each.kill()));
    await rm(root, { recursive: true, force: true });
  }
}

const [, script = '', megabytes = '200'] = process.argv;
if (script.endsWith('archive.ts')) console.log(await runArchive(Number(megabytes), 7301, console.log));
