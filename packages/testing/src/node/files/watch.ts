/**
 * Implements `fs.watch` and `fs.watchFile`. `fs.watch` emits the same events as Linux's inotify. Both see changes made
 * by any process on the same member.
 */
import { AsyncResource } from 'node:async_hooks';
import { EventEmitter, on } from 'node:events';
import type { Stats } from 'node:fs';
import { posix } from 'node:path';
import { fileError, invalidTypeError } from '../errors.ts';
import type { Context, Handle } from '../network/context.ts';
import type { Exports } from '../not-simulated.ts';
import { encodeName, parseOptions, parsePath, throwIfAborted } from './arguments.ts';
import type { ChangeListener, Kernel } from './kernel.ts';
import { isInside } from './program-files.ts';
import { createStats } from './stats.ts';

const NOTIFY_DELAY_US = 50;
const DEFAULT_POLL_MS = 5_007;

type Listener = (...args: unknown[]) => void;

/** The base class of both watchers. An open watcher keeps its process alive unless `unref` was called. */
class Watcher extends EventEmitter {
  readonly #context: Context;
  readonly #handle: Handle;
  readonly #resource = new AsyncResource('SimulatedWatcher');
  #hasRef: boolean;
  #cancelTimer = (): void => {};

  constructor(context: Context, persistent: unknown, closeResource: () => void = () => {}) {
    super();
    this.#context = context;
    this.#hasRef = persistent !== false;
    this.#handle = { keepsAlive: () => this.#hasRef, closeResource };
    context.handles.add(this.#handle);
  }

  ref(): this {
    this.#hasRef = true;
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    return this;
  }

  protected schedule(afterUs: number, callback: () => void): void {
    this.#cancelTimer = this.#context.host.setTimer(
      afterUs,
      () => this.#resource.runInAsyncScope(callback),
      () => false,
    );
  }

  protected closeAndEmit(event: string): void {
    if (!this.#context.handles.delete(this.#handle)) return;
    this.#cancelTimer();
    this.#handle.closeResource();
    process.nextTick(() => this.emit(event));
  }
}

class FSWatcher extends Watcher {
  readonly #pendingEvents: (readonly [type: string, name: string])[] = [];
  readonly #encode: (name: string) => string | Buffer;

  constructor(context: Context, kernel: Kernel, file: unknown, rawOptions: unknown) {
    const [name, options] = [parsePath(file, 'filename'), parseOptions(rawOptions)];
    const entry = kernel.find(name);
    if (entry === null) throw Object.assign(fileError('ENOENT', 'watch', name), { filename: name });
    const { path, isDirectory } = entry;
    const onChange: ChangeListener = (change, changedPath) => {
      const type = change === 'modify' ? 'change' : 'rename';
      if (changedPath === path) {
        // inotify watches the inode, so one removal causes several events: the link count changes, the inode is
        // deleted, and the watch ends.
        const types = change === 'remove' ? [...(isDirectory ? [] : ['change']), type, type] : [type];
        if (change !== 'modify') unsubscribe();
        this.#enqueue(types, posix.basename(path));
      } else if (options['recursive'] ? isInside(changedPath, path) : posix.dirname(changedPath) === path) {
        this.#enqueue([type], posix.relative(path, changedPath));
      }
    };
    const unsubscribe = kernel.watch(onChange);
    super(context, options['persistent'], unsubscribe);
    this.#encode = (each) => encodeName(each, options);
    const signal = options['signal'] as AbortSignal | undefined;
    if (signal?.aborted) process.nextTick(() => this.close());
    else signal?.addEventListener('abort', () => this.close(), { once: true });
  }

  close(): void {
    this.#pendingEvents.length = 0;
    this.closeAndEmit('close');
  }

  #enqueue(types: readonly string[], name: string): void {
    const last = this.#pendingEvents.at(-1);
    // inotify merges a change with an identical one that is still unread.
    if (types.join() === 'change' && last?.[0] === 'change' && last[1] === name) return;
    this.#pendingEvents.push(...types.map((type) => [type, name] as const));
    if (last === undefined) this.schedule(NOTIFY_DELAY_US, () => this.#deliver());
  }

  #deliver(): void {
    const event = this.#pendingEvents.shift();
    if (this.#pendingEvents.length > 0) this.schedule(0, () => this.#deliver());
    if (event !== undefined) this.emit('change', event[0], this.#encode(event[1]));
  }
}

class StatWatcher extends Watcher {
  constructor(context: Context, kernel: Kernel, path: string, rawOptions: unknown) {
    const { bigint = false, interval = DEFAULT_POLL_MS, persistent } = Object(rawOptions);
    super(context, persistent);
    const readStats = (): Stats | null =>
      kernel.find(path) === null ? null : createStats(kernel.stat(path, 'stat'), bigint);
    const fingerprint = (stats: Stats | null): string =>
      stats === null ? '' : [stats.ino, stats.size, stats.mode, stats.mtimeMs, stats.ctimeMs].join();
    const missingFileStats = createStats(null, bigint);
    const initialStats = readStats();
    let lastStats = initialStats ?? missingFileStats;
    // If the file does not exist, the first poll emits a change event.
    let lastFingerprint = initialStats === null ? null : fingerprint(initialStats);
    const poll = (): void => {
      this.schedule(1_000 * Math.max(1, Math.trunc(interval)), poll);
      const [currentStats, previousStats] = [readStats(), lastStats];
      if (fingerprint(currentStats) === lastFingerprint) return;
      lastFingerprint = fingerprint(currentStats);
      lastStats = currentStats ?? lastStats;
      this.emit('change', currentStats ?? missingFileStats, previousStats);
    };
    this.schedule(NOTIFY_DELAY_US, poll);
  }

  stop(): void {
    this.closeAndEmit('stop');
  }
}

/** Creates `watch`, `watchFile` and `unwatchFile` for `node:fs`. */
export function createWatchFunctions(context: Context, kernel: Kernel): Exports {
  const statWatchers = new Map<string, StatWatcher>();
  return {
    watch: (file: unknown, options?: unknown, trailingListener?: Listener) => {
      const listener = typeof options === 'function' ? (options as Listener) : trailingListener;
      const watcher = new FSWatcher(context, kernel, file, options);
      return listener === undefined ? watcher : watcher.on('change', listener);
    },
    watchFile: (file: unknown, options: unknown, trailingListener?: unknown) => {
      const [path, listener] = [
        kernel.resolve(parsePath(file)),
        typeof options === 'object' ? trailingListener : options,
      ];
      if (typeof listener !== 'function') throw invalidTypeError('listener', 'of type function', listener);
      const watcher = statWatchers.get(path) ?? new StatWatcher(context, kernel, path, options);
      statWatchers.set(path, watcher);
      return watcher.on('change', listener as Listener);
    },
    unwatchFile: (file: unknown, listener?: Listener) => {
      const path = kernel.resolve(parsePath(file));
      const watcher = statWatchers.get(path);
      if (listener === undefined) watcher?.removeAllListeners('change');
      else watcher?.off('change', listener);
      if (watcher?.listenerCount('change') !== 0) return;
      watcher.stop();
      statWatchers.delete(path);
    },
  };
}

/** `watch` of `node:fs/promises`. */
export async function* watchEvents(
  context: Context,
  kernel: Kernel,
  file: unknown,
  rawOptions: unknown,
): AsyncGenerator<object> {
  const options = parseOptions(rawOptions);
  throwIfAborted(options);
  const watcher = new FSWatcher(context, kernel, file, rawOptions);
  try {
    for await (const [eventType, filename] of on(watcher, 'change', { signal: options['signal'] as AbortSignal })) {
      yield Object.assign(Object.create(null), { eventType, filename });
    }
  } finally {
    watcher.close();
  }
}
