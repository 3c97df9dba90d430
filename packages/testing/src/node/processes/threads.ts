/**
 * `node:worker_threads` and `MessageChannel`. Threads are interleaved event by event and never run in parallel, so data
 * races in shared memory cannot occur.
 */
import { EventEmitter } from 'node:events';
import { createDispatcher, type Handle } from '../network/context.ts';
import { rejectUnsupportedOptions } from '../network/error.ts';
import { type Exports, withStubs } from '../not-simulated.ts';
import { createChildEnv, rejectExecArgv, resolveExecutable } from './fork.ts';
import type { RunningProcess } from './machine.ts';

const SHARE_ENV = Symbol.for('nodejs.worker_threads.SHARE_ENV');
const NO_PIPES = 'simulated threads have no pipes; they share the output of their process';

const UNSUPPORTED_OPTIONS = {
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

/** A message in flight. Calling this function unpacks the message and transfers its ports to the receiving thread. */
type PackedMessage = (receiver: RunningProcess) => { readonly data: unknown; readonly ports: readonly MessagePort[] };

/**
 * One end of a channel, which can be transferred between threads. A null in the inbox means that the channel is closed.
 */
interface ChannelEnd {
  readonly inbox: (PackedMessage | null)[];
  peer: ChannelEnd;
  scheduleDelivery: () => void;
}

function createChannelEnds(): [ChannelEnd, ChannelEnd] {
  const first = { inbox: [], scheduleDelivery: () => {} } as unknown as ChannelEnd;
  first.peer = { inbox: [], scheduleDelivery: () => {}, peer: first };
  return [first, first.peer];
}

function packMessage(value: unknown, transferList: readonly unknown[] = []): PackedMessage {
  const ports = transferList.filter((each) => each instanceof MessagePort);
  const transfer = transferList.filter((each) => !(each instanceof MessagePort)) as ArrayBuffer[];
  // Replace each port with a placeholder object. The list of placeholders is cloned together with the value, so that
  // the cloned placeholders can be found in the cloned value.
  const placeholders = ports.map(() => ({}));
  const [copy, copiedPlaceholders] = structuredClone([replaceDeep(value, ports, placeholders), placeholders] as const, {
    transfer,
  });
  const ends = ports.map((port) => MessagePort.detach(port));
  return (receiver) => {
    const receivedPorts = ends.map((end) => new MessagePort(receiver, end));
    return { data: replaceDeep(copy, copiedPlaceholders, receivedPorts), ports: receivedPorts };
  };
}

/** Copies a value, replacing each item of `from` with its counterpart in `to` inside arrays and plain objects. */
function replaceDeep(value: unknown, from: readonly unknown[], to: readonly unknown[], seen = new Map()): unknown {
  if (from.length === 0 || typeof value !== 'object' || value === null) return value;
  if (from.includes(value)) return to[from.indexOf(value)];
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return value;
  if (seen.has(value)) return seen.get(value);
  const copy = Array.isArray(value) ? [] : {};
  seen.set(value, copy);
  for (const [name, part] of Object.entries(value)) Reflect.set(copy, name, replaceDeep(part, from, to, seen));
  return copy;
}

type Listener = (event: Event) => void;

/** Supports both of Node's APIs: `on` listeners get the message, and `addEventListener` listeners get an event. */
class MessagePort extends EventEmitter {
  readonly #owner: RunningProcess;
  #end: ChannelEnd | null;
  #isReferenced = true;
  #onmessage: Listener | null = null;
  /** The ports of the message that is being delivered. */
  #transferredPorts: readonly MessagePort[] = [];
  readonly #adapters = new Map<Listener, (data: unknown) => void>();
  readonly #handle: Handle = {
    keepsAlive: () => this.hasRef(),
    closeResource: () => this.#end !== null && post(this.#end, null),
  };

  constructor(owner: RunningProcess, end: ChannelEnd) {
    super();
    const dispatch = createDispatcher(owner.context);
    this.#owner = owner;
    this.#end = end;
    end.scheduleDelivery = () => owner.schedule(() => dispatch(() => this.#deliver()));
    owner.context.handles.add(this.#handle);
    this.on('newListener', (event) => event === 'message' && end.inbox.length > 0 && end.scheduleDelivery());
  }

  static detach(port: MessagePort): ChannelEnd {
    const end = port.#end;
    if (end === null) throw new DOMException('MessagePort in transfer list is already detached', 'DataCloneError');
    end.scheduleDelivery = () => {};
    port.#closeLocally();
    return end;
  }

  /** Implements `receiveMessageOnPort`. */
  static receiveMessage(port: MessagePort): { message: unknown } | undefined {
    const packed = port.#end?.inbox[0] && port.#end.inbox.shift();
    return packed ? { message: packed(port.#owner).data } : undefined;
  }

  /** Delivers a single message, so that microtasks run between messages. */
  #deliver(): void {
    const end = this.#end;
    if (end === null) return;
    const hasListener = this.listenerCount('message') > 0;
    if (end.inbox[0] === null || (!hasListener && end.inbox.includes(null))) return this.#closeLocally();
    const packed = hasListener ? end.inbox.shift() : undefined;
    if (!packed) return;
    if (end.inbox.length > 0) end.scheduleDelivery();
    const { data, ports } = packed(this.#owner);
    this.#transferredPorts = ports;
    this.emit('message', data);
  }

  #closeLocally(): void {
    this.#end = null;
    this.#owner.context.handles.delete(this.#handle);
    process.nextTick(() => this.emit('close'));
  }

  postMessage(value: unknown, list?: readonly unknown[] | { readonly transfer?: readonly unknown[] }): void {
    const packed = packMessage(
      value,
      Array.isArray(list) ? list : (list as { transfer?: unknown[] } | undefined)?.transfer,
    );
    if (this.#end !== null && !this.#owner.hasEnded) post(this.#end, packed);
  }

  close(): void {
    if (this.#end === null) return;
    post(this.#end, null);
    this.#closeLocally();
  }

  /** Does nothing, because a port starts when its first listener is added. */
  start(): void {}

  addEventListener(type: string, listener: Listener, options?: { readonly once?: boolean }): void {
    const adapter = (data: unknown): void =>
      listener.call(
        this,
        Object.defineProperties(new Event(type), { data: { value: data }, ports: { value: this.#transferredPorts } }),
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

function post({ peer }: ChannelEnd, packed: PackedMessage | null): void {
  peer.inbox.push(packed);
  peer.scheduleDelivery();
}

class Worker extends EventEmitter {
  threadId: number;
  readonly #thread: RunningProcess;
  readonly #port: MessagePort;
  readonly #exitPromise: Promise<number>;
  #isReferenced = true;

  constructor(threadOwner: RunningProcess, file: string | URL, options: WorkerOptions = {}) {
    super();
    rejectUnsupportedOptions('`Worker`', options, UNSUPPORTED_OPTIONS);
    rejectExecArgv('`Worker`', options);
    const dispatch = createDispatcher(threadOwner.context);
    const handle: Handle = { keepsAlive: () => this.#isReferenced, closeResource: () => {} };
    const unpackWorkerData = packMessage(options.workerData, options.transferList);
    const [ownerEnd, threadEnd] = createChannelEnds();
    /** Runs `action` in the parent thread, once all of the worker's messages have been delivered. */
    const notifyOwner = (action: () => void): void =>
      threadOwner.schedule(() => (ownerEnd.inbox.some(Boolean) ? notifyOwner(action) : dispatch(action)));
    const exited = Promise.withResolvers<number>();
    const thread = threadOwner.machine.launch({
      executable: resolveExecutable(threadOwner, file),
      args: (options.argv ?? []).map(String),
      env: createChildEnv(threadOwner, typeof options.env === 'object' ? options.env : undefined),
      threadOwner,
      onError: (error) => notifyOwner(() => this.emit('error', error)),
      onExit: ([code]) =>
        notifyOwner(() => {
          threadOwner.context.handles.delete(handle);
          this.threadId = -1;
          exited.resolve(code ?? 1);
          this.emit('exit', code);
        }),
    });
    this.#thread = thread;
    this.#exitPromise = exited.promise;
    this.threadId = thread.launchIndex;
    this.#port = new MessagePort(threadOwner, ownerEnd).on('message', (message) => this.emit('message', message));
    this.#port.unref();
    threadOwner.context.handles.add(handle);
    if (options.env === SHARE_ENV) Reflect.set(thread.process, 'env', Reflect.get(threadOwner.process, 'env'));
    thread.process.chdir(threadOwner.process.cwd());
    const threadExports = { parentPort: new MessagePort(thread, threadEnd), workerData: unpackWorkerData(thread).data };
    thread.workerExports.thread = { ...threadExports, isMainThread: false, threadId: thread.launchIndex };
    thread.schedule(() => thread.run());
    threadOwner.schedule(() => dispatch(() => this.emit('online')));
  }

  postMessage(value: unknown, transferList?: readonly unknown[]): void {
    this.#port.postMessage(value, transferList);
  }

  terminate(): Promise<number | undefined> {
    if (this.threadId === -1) return Promise.resolve(undefined);
    this.ref();
    this.#thread.schedule(() => this.#thread.end([1, null]));
    return this.#exitPromise;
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

/** Returns the globals `MessageChannel` and `MessagePort`. */
export function createChannelGlobals(owner: RunningProcess): Exports {
  class MessageChannel {
    readonly port1: MessagePort;
    readonly port2: MessagePort;

    constructor() {
      const [first, second] = createChannelEnds();
      this.port1 = new MessagePort(owner, first);
      this.port2 = new MessagePort(owner, second);
    }
  }
  return { MessageChannel, MessagePort };
}

/** Returns the simulated `node:worker_threads`. */
export function createWorkerThreadsModule(owner: RunningProcess, { MessageChannel }: Exports): Exports {
  const ProcessWorker = class extends Worker {
    constructor(file: string | URL, options?: WorkerOptions) {
      super(owner, file, options);
    }
  };
  return withStubs('node:worker_threads', {
    ...{
      MessageChannel,
      MessagePort,
      SHARE_ENV,
      Worker: Object.defineProperty(ProcessWorker, 'name', { value: 'Worker' }),
    },
    ...{ isMainThread: true, parentPort: null, threadId: 0, workerData: null, resourceLimits: {} },
    markAsUncloneable: () => {},
    markAsUntransferable: () => {},
    receiveMessageOnPort: (port: MessagePort) => MessagePort.receiveMessage(port),
    ...owner.workerExports.thread,
  });
}
