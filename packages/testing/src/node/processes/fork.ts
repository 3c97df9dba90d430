/** Simulates `child_process.fork`: starts another process on the same simulated machine, with an IPC channel. */
import { EventEmitter } from 'node:events';
import { constants } from 'node:os';
import { posix } from 'node:path';
import { nodeError } from '../errors.ts';
import { urlToSimulatedPath } from '../files/host-paths.ts';
import { createDispatcher, findCallback, findOptions, type Handle } from '../network/context.ts';
import { rejectUnsupportedOptions } from '../network/error.ts';
import { type Exports, NotSimulated, withStubs } from '../not-simulated.ts';
import type { Executable, ExitStatus, RunningProcess } from './machine.ts';

const STOP_SIGNALS = ['SIGSTOP', 'SIGTSTP', 'SIGTTIN', 'SIGTTOU'];
const NO_PIPES_REASON = 'simulated processes have no pipes; they share the output of their parent';

const UNSUPPORTED_OPTIONS = {
  detached: 'all processes of a member end when its main process does',
  execPath: 'only Node runs in the simulator',
  gid: 'simulated processes have no groups',
  silent: NO_PIPES_REASON,
  uid: 'simulated processes have no users',
};

export interface ForkOptions {
  readonly cwd?: string | undefined;
  readonly env?: Readonly<Record<string, unknown>>;
  readonly execArgv?: readonly string[];
  readonly killSignal?: string | number;
  readonly serialization?: string;
  readonly signal?: AbortSignal;
  readonly stdio?: string | readonly (string | number)[];
  readonly timeout?: number;
}

type SendCallback = (error: Error | null) => void;

/** Returns the executable for a file that the program starts as a child process or thread. */
export function resolveExecutable(parent: RunningProcess, file: string | URL): Executable {
  const path = file instanceof URL ? urlToSimulatedPath(file) : posix.resolve(parent.process.cwd(), file);
  return parent.machine.options.getExecutable(path);
}

/** Returns the environment that a new process or thread gets. */
export function createChildEnv(parent: RunningProcess, env?: object): Record<string, string> {
  const entries = Object.entries<string | number | undefined>(env ?? Reflect.get(parent.process, 'env'));
  return Object.fromEntries(entries.flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]])));
}

export function rejectExecArgv(apiName: string, { execArgv = [] }: Pick<ForkOptions, 'execArgv'>): void {
  rejectUnsupportedOptions(
    apiName,
    { execArgv: execArgv[0] },
    { execArgv: 'all simulated processes share one real Node process' },
  );
}

/**
 * One end of an IPC channel. It adds `send`, `disconnect` and `connected` to `emitter`, which is `process` or a
 * `ChildProcess`.
 */
class ChannelEnd {
  peer: ChannelEnd = this;
  readonly #process: RunningProcess;
  readonly #emitter: EventEmitter & { connected: boolean };
  readonly #dispatch: (event: () => void) => void;
  /** As in Node, messages are buffered until the first listener is added. */
  readonly #bufferedMessages: unknown[] = [];
  #isClosed = false;

  constructor(ownerProcess: RunningProcess, emitter: EventEmitter, usesAdvancedSerialization: boolean) {
    this.#process = ownerProcess;
    this.#dispatch = createDispatcher(ownerProcess.context);
    const send = (message: unknown, ...rest: readonly unknown[]): boolean =>
      this.#send(message, rest, usesAdvancedSerialization);
    const disconnect = (): void => {
      if (this.#emitter.connected) this.close();
      else emitter.emit('error', nodeError('ERR_IPC_DISCONNECTED', 'IPC channel is already disconnected'));
    };
    this.#emitter = Object.assign(emitter, { connected: true, send, disconnect });
    emitter.on('newListener', (event) => event === 'message' && process.nextTick(() => this.#deliver()));
  }

  get hasListeners(): boolean {
    return (
      this.#emitter.connected && this.#emitter.listenerCount('message') + this.#emitter.listenerCount('disconnect') > 0
    );
  }

  /** Closes both ends, after the in-flight messages are delivered. */
  close(): void {
    this.#emitter.connected = false;
    for (const side of [this, this.peer]) side.#process.schedule(() => side.#onClosed());
  }

  #onClosed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#emitter.connected = false;
    this.#dispatch(() => this.#emitter.emit('disconnect'));
  }

  #send(message: unknown, rest: readonly unknown[], usesAdvancedSerialization: boolean): boolean {
    if (message === undefined)
      throw nodeError('ERR_MISSING_ARGS', 'The "message" argument must be specified', TypeError);
    if (typeof rest[0] === 'object' && rest[0] !== null) {
      throw new NotSimulated('Sending a socket or server to another process', 'simulated sockets have no handles');
    }
    const onSent = findCallback<SendCallback>(rest);
    if (!this.#emitter.connected) {
      const error = nodeError('ERR_IPC_CHANNEL_CLOSED', 'Channel closed');
      process.nextTick(() => (onSent === undefined ? this.#emitter.emit('error', error) : onSent(error)));
      return false;
    }
    const copy: unknown = usesAdvancedSerialization ? structuredClone(message) : JSON.parse(JSON.stringify(message));
    const { peer } = this;
    if (this.#process.hasEnded) return false;
    peer.#process.schedule(() => {
      peer.#bufferedMessages.push(copy);
      peer.#deliver();
    });
    if (onSent !== undefined) process.nextTick(onSent, null);
    return true;
  }

  #deliver(): void {
    while (this.#bufferedMessages.length > 0 && this.#emitter.listenerCount('message') > 0) {
      this.#dispatch(() => this.#emitter.emit('message', this.#bufferedMessages.shift(), undefined));
    }
  }
}

export class ChildProcess extends EventEmitter {
  declare connected: boolean;
  declare readonly send: (...args: readonly unknown[]) => boolean;
  declare readonly disconnect: () => void;
  readonly pid: number;
  readonly stdin = null;
  readonly stdout = null;
  readonly stderr = null;
  exitCode: number | null = null;
  signalCode: string | null = null;
  killed = false;
  readonly #child: RunningProcess;
  #isReferenced = true;

  /** `beforeRun` is called with the new process before its program runs. */
  constructor(
    parent: RunningProcess,
    file: string | URL,
    args: readonly unknown[],
    options: ForkOptions,
    beforeRun?: (child: RunningProcess) => void,
  ) {
    super();
    const streams = [options.stdio ?? []].flat();
    rejectUnsupportedOptions('`fork`', options, UNSUPPORTED_OPTIONS);
    rejectUnsupportedOptions(
      '`fork`',
      { stdio: streams.some((each) => !/^(?:inherit|ignore|ipc|[012])$/.test(`${each}`)) },
      { stdio: NO_PIPES_REASON },
    );
    rejectExecArgv('`fork`', options);
    const dispatch = createDispatcher(parent.context);
    // A channel with listeners keeps both processes alive.
    const handle: Handle = {
      keepsAlive: () => this.#isReferenced || parentEnd.hasListeners,
      closeResource: () => parentEnd.close(),
    };
    const onExit = (exit: ExitStatus): void => {
      parent.schedule(() => {
        parent.context.handles.delete(handle);
        [this.exitCode, this.signalCode] = exit;
        dispatch(() => this.emit('exit', ...exit));
      });
      parent.schedule(() => dispatch(() => this.emit('close', ...exit)));
    };
    const isSilent = (streams[1] ?? streams[0]) === 'ignore';
    const launchOptions = {
      executable: resolveExecutable(parent, file),
      args: args.map(String),
      env: createChildEnv(parent, options.env),
    };
    const child = parent.machine.launch({ ...launchOptions, parent, isSilent, onExit });
    this.#child = child;
    this.pid = child.pid;
    const parentEnd = new ChannelEnd(parent, this, options.serialization === 'advanced');
    parentEnd.peer = new ChannelEnd(child, child.process, options.serialization === 'advanced');
    parentEnd.peer.peer = parentEnd;
    parent.context.handles.add(handle);
    child.context.handles.add({
      keepsAlive: () => parentEnd.peer.hasListeners,
      closeResource: () => parentEnd.peer.close(),
    });
    child.process.chdir(posix.resolve(parent.process.cwd(), options.cwd ?? ''));
    beforeRun?.(child);
    child.schedule(() => child.run());
    process.nextTick(() => this.emit('spawn'));
    this.#applyTimeoutAndSignal(parent, options);
  }

  #applyTimeoutAndSignal({ context }: RunningProcess, { signal, timeout = 0, killSignal }: ForkOptions): void {
    if (timeout > 0)
      this.once(
        'exit',
        context.host.setTimer(1_000 * Math.ceil(timeout), () => this.kill(killSignal)),
      );
    const abort = (): void => {
      const error = Object.assign(nodeError('ABORT_ERR', 'The operation was aborted'), { name: 'AbortError' });
      if (this.kill(killSignal)) this.emit('error', error);
    };
    if (signal?.aborted) process.nextTick(abort);
    else signal?.addEventListener('abort', abort, { once: true });
  }

  kill(signal: string | number = 'SIGTERM'): boolean {
    const name = parseSignal(signal);
    if (this.#child.hasEnded) return false;
    if (name !== null) this.#child.signal(name);
    this.killed = true;
    return true;
  }

  ref(): void {
    this.#isReferenced = true;
  }

  unref(): void {
    this.#isReferenced = false;
  }

  [Symbol.dispose](): void {
    this.kill();
  }
}

/** Creates the simulated `node:child_process`. Only `fork` works, because only Node programs can be simulated. */
export function createChildProcessModule(parent: RunningProcess): Exports {
  const fork = (file: string | URL, ...rest: readonly unknown[]): ChildProcess => {
    const args = Array.isArray(rest[0]) ? rest[0] : [];
    return new ChildProcess(parent, file, args, findOptions(rest.filter((each) => each !== args)));
  };
  return withStubs('node:child_process', { fork });
}

/** Returns the name of a signal, or null for signal 0, which only tests whether a process exists. */
export function parseSignal(signal: string | number): string | null {
  if (signal === 0) return null;
  const [name] = Object.entries(constants.signals).find((entry) => entry.includes(signal)) ?? [];
  if (name === undefined) throw nodeError('ERR_UNKNOWN_SIGNAL', `Unknown signal: ${signal}`, TypeError);
  if (STOP_SIGNALS.includes(name))
    throw new NotSimulated(`The signal ${name}`, 'only the `pause` fault can suspend a member');
  return name;
}
