/** A single Redis server on loopback that fsyncs each write before it responds. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { readCpuMs, readResidentBytes } from '../kv/cluster.ts';
import { HOST } from '../kv/ports.ts';
import { track, untrack } from '../kv/tracked-resources.ts';

const REDIS_COMMAND = 'redis-server';
const START_TIMEOUT_MS = 30_000;
/** Snapshots are disabled, because the append-only file records every write. BullMQ requires `noeviction`. */
const SETTINGS = { appendonly: 'yes', appendfsync: 'always', save: '', 'maxmemory-policy': 'noeviction' };

/** Returns null when there is no Redis on PATH. */
export function redisVersion(): string | null {
  const { status, stdout } = spawnSync(REDIS_COMMAND, ['--version'], { encoding: 'utf8' });
  return status === 0 ? (/ v=(\S+)/.exec(stdout)?.[1] ?? 'unknown') : null;
}

export class Redis {
  readonly endpoint: string;
  readonly port: number;
  readonly #child: ChildProcess;

  private constructor(port: number, directory: string) {
    this.endpoint = `${HOST}:${port}`;
    this.port = port;
    const settings = Object.entries({ ...SETTINGS, bind: HOST, port: String(port), dir: directory });
    const flags = settings.flatMap(([name, value]) => [`--${name}`, value]);
    this.#child = spawn(...withParentDeathSignal(REDIS_COMMAND, flags), { stdio: ['ignore', 'pipe', 'inherit'] });
    track(this);
  }

  /** Resolves once the server has loaded the data in `directory`. */
  static async start(directory = temporaryDirectory()): Promise<Redis> {
    const redis = new Redis(await freePort(), directory);
    await new Promise<void>((resolve, reject) => {
      let output = '';
      const fail = (): void => reject(new Error(`Redis failed to start\n${output}`));
      setTimeout(fail, START_TIMEOUT_MS).unref();
      redis.#child.once('exit', fail).stdout?.on('data', (chunk: Buffer) => {
        output = (output + chunk.toString()).slice(-2_000);
        if (output.includes('Ready to accept connections')) resolve();
      });
    });
    return redis;
  }

  /** CPU time of the server, excluding the child processes that rewrite its append-only file. */
  cpuMs(): number {
    return readCpuMs(this.#child.pid as number);
  }

  peakResidentBytes(): number {
    return readResidentBytes(this.#child.pid as number, 'VmHWM');
  }

  async stop(): Promise<void> {
    this.kill();
  }

  kill(): void {
    this.#child.kill('SIGKILL');
    untrack(this);
  }
}
