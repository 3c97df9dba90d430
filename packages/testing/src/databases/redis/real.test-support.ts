/** Sends the same commands to Debian's Redis and to the simulated one. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loadLua } from './lua.ts';
import { decode, encode, type Message } from './resp.ts';
import { type Change, Server, type ServerEnvironment } from './server.ts';

/** Other versions word some errors differently. */
export const hasRealRedis = / v=7\.0\./.test(
  spawnSync('redis-server', ['--version'], { encoding: 'utf8' }).stdout ?? '',
);

/** A connection to either server. */
export class Line {
  readonly #write: (bytes: string) => void;
  #input = '';
  #onInput = (): void => {};

  constructor(write: (bytes: string) => void) {
    this.#write = write;
  }

  onBytes(bytes: string): void {
    this.#input += bytes;
    this.#onInput();
  }

  /** Writes the commands at once. */
  send(...commands: readonly (readonly string[])[]): void {
    this.#write(commands.map((words) => encode([...words], 2)).join(''));
  }

  /** Returns the next reply, with the character that gives the type of each part. */
  async reply(): Promise<unknown> {
    for (;;) {
      const message = decode(this.#input, 0);
      if (message === 'wrong') throw new Error(`This is no RESP: ${this.#input}`);
      if (message !== 'short') {
        this.#input = this.#input.slice(message.end);
        return shown(message);
      }
      await new Promise<void>((resolve) => (this.#onInput = resolve));
    }
  }

  ask(...words: string[]): Promise<unknown> {
    this.send(words);
    return this.reply();
  }
}

function shown({ kind, content }: Message): unknown {
  return content === null || typeof content === 'string'
    ? `${kind}${content ?? '(nil)'}`
    : [kind, ...content.map(shown)];
}

export interface Side {
  readonly connect: () => Line;
  readonly stop: () => Promise<void>;
}

export async function realRedis(): Promise<Side> {
  const folder = temporaryDirectory();
  const path = join(folder, 'socket');
  const flags = ['--port', '0', '--unixsocket', path, '--dir', folder, '--save', ''];
  const child = spawn('redis-server', flags, { stdio: ['ignore', 'pipe', 'inherit'], timeout: 600_000 });
  await new Promise<void>((resolve, reject) => {
    child.once('exit', () => reject(new Error('Redis did not start.')));
    child.stdout.on('data', (chunk) => /ready to accept/i.test(String(chunk)) && resolve());
  });
  return {
    connect: () => {
      const socket = connect(path).on('error', () => {});
      const line = new Line((bytes) => socket.write(bytes, 'latin1'));
      socket.on('data', (bytes: Buffer) => line.onBytes(bytes.toString('latin1')));
      return line;
    },
    stop: async () => {
      child.kill();
      await once(child, 'exit');
    },
  };
}

/**
 * The simulated server by itself. Unless `around` says otherwise it has the real clock, and its timers expire at once.
 */
export async function ownRedis(around: Partial<ServerEnvironment> = {}, past: readonly Change[] = []): Promise<Side> {
  const setTimer: ServerEnvironment['setTimer'] = (_afterUs, expired) => {
    const immediate = setImmediate(expired);
    return () => clearImmediate(immediate);
  };
  const nothing = (): void => {};
  const usual = {
    lua: await loadLua(),
    wallMs: Date.now,
    draw: () => 0,
    setTimer,
    persist: nothing,
    onExpiry: nothing,
  };
  const server = new Server({ ...usual, ...around }, past);
  return {
    connect: () => {
      const line = new Line((bytes) => server.receive(session, bytes));
      const session = server.connect({ address: '', write: (bytes) => line.onBytes(bytes), close: nothing });
      return line;
    },
    stop: async () => {},
  };
}
