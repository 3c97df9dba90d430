/**
 * `node:worker_threads` and `MessageChannel`. A thread runs between the events of the others, never at the same time,
 * so races within shared memory cannot happen.
 */
import { EventEmitter } from 'node:events';
import { type Handle, wakeOf } from '../network/context.ts';
import { rejectOptions } from '../network/error.ts';
import { type Exports, withStubs } from '../not-simulated.ts';
import { codeAt, envOf, rejectFlags } from './fork.ts';
import type { RunningProcess } from './machine.ts';

const SHARE_ENV = Symbol.for('nodejs.worker_threads.SHARE_ENV');
const NO_PIPES = 'simulated threads have no pipes; they print where their process does';

const UNSUPPORTED = {
  eval: 'the simulator loads only files',
  resourceLimits: 'simulated threads share one real heap',
  stderr: NO_PIPES,
  stdin: NO_PIPES,
  stdout: NO_PIPES,
};

interface WorkerOptions {
  readonly argv?: readonly unknown[];
  readonly env?: object | symbol;
  readonly execArgv?: readonly string[];
  readonly transferList?: readonly unknown[];
  readonly workerData?: unknown;
}

/** A message in flight. Unpacking it in a thread transfers its ports to that thread. */
type PackedMessage = (receiver: RunningProcess) => { readonly data: unknown; readonly ports: readonly MessagePort[] };

/** One end of a channel. It can move from one thread to another. null in the queue says that the channel is closed. */
interface End {
  readonly queue: (PackedMessage | null)[];
  other: End;
  notify: () => void;
}

function newEnds(): [End, End] {
  const first = { queue: [], notify: () => {} } as unknown as End;
  first.other = { queue: [], notify: () => {}, other: first };
  return [first, first.other];
}

function packMessage(value: unknown, transferred: readonly unknown[] = []): PackedMessage {
  const ports = transferred.filter((each) => each instanceof MessagePort);
  const transfer = transferred.filter((each) => !(each instanceof MessagePort)) as ArrayBuffer[];
  // Each port travels as an empty object, which the copy of the list finds again.
  const marks = ports.map(() => ({}));
  const [copy, copiedMarks] = structuredClone([replaced(value, ports, marks), marks] as const, { transfer });
  const ends = ports.map((port) => MessagePort.detach(port));
  return (receiver) => {
    const arrived = ends.map((end) => new MessagePort(receiver, end));
    return { data: replaced(copy, copiedMarks, arrived), ports: arrived };
  };
}

/** Returns a value in whose arrays and plain objects each of `from` is replaced by its counterpart in `to`. */
function replaced(value: unknown, from: readonly unknown[], to: readonly unknown[], seen = new Map()): unknown {
  if (from.length === 0 || typeof value !== 'object' || value === null) return value;
  if (from.includes(value)) return to[from.indexOf(value)];
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return value;
  if (seen.has(value)) return seen.get(value);
  const copy = Array.isArray(value) ? [] : {};
  seen.set(value, copy);
  for (const [name, part] of Object.entries(value)) Reflect.set(copy, name, replaced(part, from, to, seen));
  return copy;
}

type Listener = (event: Event) => void;

/** Has both of Node's interfaces: `on` gives the message, and `addEventListener` an event. */
class MessagePort extends EventEmitter {
  readonly #running: RunningProcess;
  #end: End | null;
  #isReferenced = true;
  #onmessage: Listener | null = null;
  /** The ports of the message that is being delivered. */
  #ports: readonly MessagePort[] = [];
  readonly #adapters = new Map<Listener, (data: unknown) => void>();
  readonly #handle: Handle = {
    keepsAlive: () => this.hasRef(),
    release: () => this.#end !== null && post(this.#end, null),
  };

  constructor(running: RunningProcess, end: End) {
    super();
    const wake = wakeOf(running.context);
    this.#running = running;
    this.#end = end;
    end.notify = () => running.later(() => wake(() => this.#deliver()));
    running.context.handles.add(this.#handle);
    this.on('newListener', (event) => event === 'message' && end.queue.length > 0 && end.notify());
  }

  static detach(port: MessagePort): End {
    const end = port.#end;
    if (end === null) throw new DOMException('MessagePort in transfer list is already detached', 'DataCloneError');
    end.notify = () => {};
    port.#leave();
    return end;
  }

  /** Does what `receiveMessageOnPort` does. */
  static take(port: MessagePort): { message: unknown } | undefined {
    const parcel = port.#end?.queue[0] && port.#end.queue.shift();
    return parcel ? { message: parcel(port.#running).data } : undefined;
  }

  /** Delivers one message, so that promises settle between two. */
  #deliver(): void {
    const end = this.#end;
    if (end === null) return;
    const isHeard = this.listenerCount('message') > 0;
    if (end.queue[0] === null || (!isHeard && end.queue.includes(null))) return this.#leave();
    const parcel = isHeard ? end.queue.shift() : undefined;
    if (!parcel) return;
    if (end.queue.length > 0) end.notify();
    const { data, ports } = parcel(this.#running);
    this.#ports = ports;
    this.emit('message', data);
  }

  #leave(): void {
    this.#end = null;
    this.#running.context.handles.delete(this.#handle);
    process.nextTick(() => this.emit('close'));
  }

  postMessage(value: unknown, list?: readonly unknown[] | { readonly transfer?: readonly unknown[] }): void {
    const parcel = packMessage(
      value,
      Array.isArray(list) ? list : (list as { transfer?: unknown[] } | undefined)?.transfer,
    );
    if (this.#end !== null && !this.#running.isOver) post(this.#end, parcel);
  }

  close(): void {
    if (this.#end === null) return;
    post(this.#end, null);
    this.#leave();
  }

  /** A port starts with its first listener. */
  start(): void {}

  addEventListener(type: string, listener: Listener, options?: { readonly once?: boolean }): void {
    const adapter = (data: unknown): void =>
      listener.call(
        this,
        Object.defineProperties(new Event(type), { data: { value: data }, ports: { value: this.#ports } }),
      );
    this.#adapters.set(listener, adapter);
    this[options?.once === true ? 'once' : 'on'](type, adapter);
  }

  removeEventListener(type: string, listener: Listener): void {
    this.off(type, this.#adapters.get(listener) ?? listener);
  }

  get onmessage(): Listener | null {
    return this.#onmessage;
  }

  set onmessage(listener: Listener | null) {
    if (this.#onmessage !== null) this.removeEventListener('message', this.#onmessage);
    this.#onmessage = listener;
    if (listener !== null) this.addEventListener('message', listener);
  }

  hasRef(): boolean {
    return this.#isReferenced && this.listenerCount('message') > 0;
  }

  ref(): void {
    this.#isReferenced = true;
  }

  unref(): void {
    this.#isReferenced = false;
  }
}

function post({ other }: End, parcel: PackedMessage | null): void {
  other.queue.push(parcel);
  other.notify();
}

class Worker extends EventEmitter {
  threadId: number;
  readonly #thread: RunningProcess;
  readonly #port: MessagePort;
  readonly #exited: Promise<number>;
  #isReferenced = true;

  constructor(owner: RunningProcess, file: string | URL, options: WorkerOptions = {}) {
    super();
    rejectOptions('`Worker`', options, UNSUPPORTED);
    rejectFlags('`Worker`', options);
    const wake = wakeOf(owner.context);
    const handle: Handle = { keepsAlive: () => this.#isReferenced, release: () => {} };
    const workerData = packMessage(options.workerData, options.transferList);
    const [outer, inner] = newEnds();
    /** Emits after the messages that the thread has sent. */
    const tell = (act: () => void): void => owner.later(() => (outer.queue.some(Boolean) ? tell(act) : wake(act)));
    const exited = Promise.withResolvers<number>();
    const thread = owner.machine.launch({
      code: codeAt(owner, file),
      args: (options.argv ?? []).map(String),
      env: envOf(owner, typeof options.env === 'object' ? options.env : undefined),
      owner,
      onError: (error) => tell(() => this.emit('error', error)),
      onExit: ([code]) =>
        tell(() => {
          owner.context.handles.delete(handle);
          this.threadId = -1;
          exited.resolve(code ?? 1);
          this.emit('exit', code);
        }),
    });
    this.#thread = thread;
    this.#exited = exited.promise;
    this.threadId = thread.number;
    this.#port = new MessagePort(owner, outer).on('message', (message) => this.emit('message', message));
    this.#port.unref();
    owner.context.handles.add(handle);
    if (options.env === SHARE_ENV) Reflect.set(thread.process, 'env', Reflect.get(owner.process, 'env'));
    thread.process.chdir(owner.process.cwd());
    const own = { parentPort: new MessagePort(thread, inner), workerData: workerData(thread).data };
    thread.roles.thread = { ...own, isMainThread: false, threadId: thread.number };
    thread.later(() => thread.run());
    owner.later(() => wake(() => this.emit('online')));
  }

  postMessage(value: unknown, transferred?: readonly unknown[]): void {
    this.#port.postMessage(value, transferred);
  }

  terminate(): Promise<number | undefined> {
    if (this.threadId === -1) return Promise.resolve(undefined);
    this.ref();
    this.#thread.later(() => this.#thread.end([1, null]));
    return this.#exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.terminate();
  }

  ref(): void {
    this.#isReferenced = true;
  }

  unref(): void {
    this.#isReferenced = false;
  }
}

/** Returns the global names that concern threads. */
export function channelsOf(running: RunningProcess): Exports {
  class MessageChannel {
    readonly port1: MessagePort;
    readonly port2: MessagePort;

    constructor() {
      const [first, second] = newEnds();
      this.port1 = new MessagePort(running, first);
      this.port2 = new MessagePort(running, second);
    }
  }
  return { MessageChannel, MessagePort };
}

/** Returns the simulated `node:worker_threads`. */
export function workerThreadsOf(running: RunningProcess, { MessageChannel }: Exports): Exports {
  const Own = class extends Worker {
    constructor(file: string | URL, options?: WorkerOptions) {
      super(running, file, options);
    }
  };
  return withStubs('node:worker_threads', {
    ...{ MessageChannel, MessagePort, SHARE_ENV, Worker: Object.defineProperty(Own, 'name', { value: 'Worker' }) },
    ...{ isMainThread: true, parentPort: null, threadId: 0, workerData: null, resourceLimits: {} },
    markAsUncloneable: () => {},
    markAsUntransferable: () => {},
    receiveMessageOnPort: (port: MessagePort) => MessagePort.take(port),
    ...running.roles.thread,
  });
}
