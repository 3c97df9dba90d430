/**
 * A stub for the thread-stream package, which runs pino's transports in a worker thread and blocks on that thread with
 * `Atomics.wait`. The stub runs each transport in the caller's thread instead.
 */
import { EventEmitter } from 'node:events';
import type { Writable } from 'node:stream';
import type { Stub } from '../modules/resolver.ts';

interface Options {
  /** The module whose default export creates the destination. */
  readonly filename: string;
  readonly workerData?: object;
}

type Destination = Writable & { flushSync?(): void };
type ModuleImporter = (file: string) => Promise<object>;

export const createThreadStreamStub: Stub = (loader) =>
  class extends ThreadStream {
    constructor(options: Options) {
      super(options, (file) => loader.import(loader.entry, file));
    }
  };

class ThreadStream extends EventEmitter {
  closed = false;
  writableEnded = false;
  readonly writableNeedDrain = false;
  #destination: Destination | null = null;
  /** The data that was written before the destination was open. */
  #buffered = '';

  constructor(options: Options, load: ModuleImporter) {
    super();
    this.#open(options, load).catch((error: unknown) => this.emit('error', error));
  }

  get ready(): boolean {
    return this.#destination !== null;
  }

  get destroyed(): boolean {
    return this.closed;
  }

  get writable(): boolean {
    return !this.closed && !this.writableEnded;
  }

  write(data: string): boolean {
    if (!this.writable) process.nextTick(() => this.emit('error', new Error('the worker has exited')));
    else if (this.#destination === null) this.#buffered += data;
    else this.#destination.write(data);
    return this.writable;
  }

  flush(done?: () => void): void {
    if (this.ready) process.nextTick(() => done?.());
    else this.once('ready', () => done?.());
  }

  flushSync(): void {
    try {
      this.#destination?.flushSync?.();
    } catch {
      // pino's file destination throws until its file is open. The real package cannot flush it at that point either.
    }
  }

  end(): void {
    if (this.writable) this.#destination?.end();
    this.writableEnded = true;
  }

  /** `ref` and `unref` do nothing, because there is no worker thread to keep the process alive. */
  ref(): void {}

  unref(): void {}

  async #open({ filename, workerData }: Options, load: ModuleImporter): Promise<void> {
    const { default: exported } = Object(await load(filename));
    const create = typeof exported === 'function' ? exported : exported.default;
    const destination: Destination = await create(structuredClone({ $context: {}, ...workerData }));
    destination.on('error', (error) => this.emit('error', error));
    destination.on('close', () => {
      this.closed = true;
      this.emit('finish');
      this.emit('close');
    });
    this.#destination = destination;
    if (this.#buffered !== '') destination.write(this.#buffered);
    if (this.writableEnded) destination.end();
    this.emit('ready');
  }
}
