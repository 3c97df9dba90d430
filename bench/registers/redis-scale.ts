/** The steps of scale.ts for Redis: a replica is killed, misses an overwrite of every key, restarts, and catches up under load. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitFor } from '@polder/test-support/waiting';
import { HOST } from '../kv/ports.ts';
import { Redis } from '../queue/redis.ts';

const WAIT = { timeoutMs: 600_000, pollMs: 100 };
const KEYS_PER_CHUNK = 1_000;

export interface CatchUpFigures {
  /** The highest resident memory of the returning process. */
  readonly peakBytes: number;
  readonly restartSeconds: number;
  readonly restartCpuSeconds: number;
  /** Time under load until it had caught up, or null if it only did so afterwards. */
  readonly catchUpSeconds: number | null;
}

interface Load {
  readonly keys: number;
  readonly valueBytes: number;
  readonly callers: number;
}

export async function measureRedisScale(load: Load): Promise<CatchUpFigures> {
  const directory = temporaryDirectory();
  const [primary, first] = [await Redis.start(), await Redis.start(directory)];
  // By default, a primary waits 5 s for further replicas.
  await send(primary, 'CONFIG', 'SET', 'repl-diskless-sync-delay', '0');
  await writeAll(primary, load);
  await follow(first, primary);
  await waitFor('the append-only file', async () => /aof_rewrite_in_progress:0/.test(await send(first, 'INFO')), WAIT);
  await first.stop();
  await writeAll(primary, load);

  const startMs = performance.now();
  const replica = await Redis.start(directory);
  const restart = { restartSeconds: (performance.now() - startMs) / 1_000, restartCpuSeconds: replica.cpuMs() / 1_000 };
  if (Number(await send(replica, 'DBSIZE')) !== load.keys)
    throw new Error('The replica has restarted without its keys.');
  const flags = ['-t', 'set', '-l', '-r', load.keys, '-d', load.valueBytes, '-c', load.callers].map(String);
  const writer = spawn(...withParentDeathSignal('redis-benchmark', [...addressOf(primary), ...flags]), {
    stdio: 'ignore',
  });
  const loadStartMs = performance.now();
  await follow(replica, primary);
  const catchUpSeconds = (performance.now() - loadStartMs) / 1_000;
  const peakBytes = replica.peakResidentBytes();
  writer.kill();
  await Promise.all([primary.stop(), replica.stop()]);
  return { ...restart, catchUpSeconds, peakBytes };
}

/** Resolves once the replica has loaded the primary's snapshot, and has every write that the primary had by then. */
async function follow(replica: Redis, primary: Redis): Promise<void> {
  await send(replica, 'REPLICAOF', HOST, String(primary.port));
  await waitFor('the replica', async () => /master_link_status:up/.test(await send(replica, 'INFO')), WAIT);
  const readOffset = async (redis: Redis) => Number(/master_repl_offset:(\d+)/.exec(await send(redis, 'INFO'))?.[1]);
  const offset = await readOffset(primary);
  await waitFor('the writes during the snapshot', async () => (await readOffset(replica)) >= offset, WAIT);
}

/** Uses the keys of `redis-benchmark`. */
async function writeAll(redis: Redis, { keys, valueBytes }: Load): Promise<void> {
  const value = 'x'.repeat(valueBytes);
  function* listChunks(): Generator<string> {
    for (let first = 0; first < keys; first += KEYS_PER_CHUNK) {
      const numbers = Array.from({ length: Math.min(KEYS_PER_CHUNK, keys - first) }, (_, i) => first + i);
      yield numbers.map((number) => `SET key:${String(number).padStart(12, '0')} ${value}\r\n`).join('');
    }
  }
  const client = spawn('redis-cli', [...addressOf(redis), '--pipe'], { stdio: ['pipe', 'ignore', 'inherit'] });
  await Promise.all([pipeline(Readable.from(listChunks()), client.stdin), once(client, 'exit')]);
}

async function send(redis: Redis, ...command: string[]): Promise<string> {
  return (await promisify(execFile)('redis-cli', [...addressOf(redis), ...command])).stdout;
}

function addressOf({ port }: Redis): string[] {
  return ['-h', HOST, '-p', String(port)];
}
