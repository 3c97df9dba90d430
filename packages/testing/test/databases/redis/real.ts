/** Sends the same commands to Debian's Redis and to the simulated one. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loadLua } from '../../../src/databases/redis/lua.ts';
import { decode, encode, type Message } from '../../../src/databases/redis/resp.ts';
import { type Change, Server, type ServerEnvironment } from '../../../src/databases/redis/server.ts';

/** Whether Redis 7.0 is installed. Some error messages differ in other versions. */
export const hasRealRedis = / v=7\.0\./.test(
  spawnSync('redis-server', ['--version'], { encoding: 'utf8' }).stdout ?? '',
);

/** A connection to either server. */
export class TestConnection {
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

  /** Sends all commands in a single write. */
  send(...commands: readonly (readonly string[])[]): void {
    this.#write(commands.map((words) => encode([...words], 2)).join(''));
  }

  /** Returns the next reply. Each part is prefixed with its RESP type character. */
  async readReply(): Promise<unknown> {
    for (;;) {
      const message = decode(this.#input, 0);
      if (message === 'malformed') throw new Error(`Invalid RESP: ${this.#input}`);
      if (message !== 'incomplete') {
        this.#input = this.#input.slice(message.end);
        return toComparable(message);
      }
      await new Promise<void>((resolve) => (this.#onInput = resolve));
    }
  }

  request(...words: string[]): Promise<unknown> {
    this.send(words);
    return this.readReply();
  }
}

function toComparable({ kind, content }: Message): unknown {
  return content === null || typeof content === 'string'
    ? `${kind}${content ?? '(nil)'}`
    : [kind, ...content.map(toComparable)];
}

export interface TestServer {
  readonly connect: () => TestConnection;
  readonly stop: () => Promise<void>;
}

export async function startRealRedis(): Promise<TestServer> {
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
      const connection = new TestConnection((bytes) => socket.write(bytes, 'latin1'));
      socket.on('data', (bytes: Buffer) => connection.onBytes(bytes.toString('latin1')));
      return connection;
    },
    stop: async () => {
      child.kill();
      await once(child, 'exit');
    },
  };
}

/**
 * Starts the simulated server outside the simulator. By default it uses the real clock, and its timers fire
 * immediately.
 */
export async function startSimulatedRedis(
  overrides: Partial<ServerEnvironment> = {},
  persistedChanges: readonly Change[] = [],
): Promise<TestServer> {
  const setTimer: ServerEnvironment['setTimer'] = (_afterUs, onExpired) => {
    const immediate = setImmediate(onExpired);
    return () => clearImmediate(immediate);
  };
  const noop = (): void => {};
  const defaults = {
    lua: await loadLua(),
    wallMs: Date.now,
    randomInt: () => 0,
    setTimer,
    persist: noop,
    onExpiry: noop,
  };
  const server = new Server({ ...defaults, ...overrides }, persistedChanges);
  return {
    connect: () => {
      const connection = new TestConnection((bytes) => server.receive(session, bytes));
      const session = server.connect({ address: '', write: (bytes) => connection.onBytes(bytes), close: noop });
      return connection;
    },
    stop: async () => {},
  };
}
