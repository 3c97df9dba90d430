/** `child_process.fork`: another process of the same simulated machine, with a channel for messages. */
import { EventEmitter } from 'node:events';
import { constants } from 'node:os';
import { posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { nodeError } from '../errors.ts';
import { callbackIn, type Handle, optionsIn, wakeOf } from '../network/context.ts';
import { rejectOptions } from '../network/error.ts';
import { type Exports, NotSimulated, withStubs } from '../not-simulated.ts';
import type { Code, Exit, RunningProcess } from './machine.ts';

const STOPPING = ['SIGSTOP', 'SIGTSTP', 'SIGTTIN', 'SIGTTOU'];
const NO_PIPES = 'simulated processes have no pipes; they print where their parent does';

const UNSUPPORTED = {
  detached: 'all processes of a member end with its first one',
  execPath: 'only Node runs in the simulator',
  gid: 'simulated processes have no groups',
  silent: NO_PIPES,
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

type Sent = (error: Error | null) => void;

/** Returns the code of the file that a program starts. */
export function codeAt(running: RunningProcess, file: string | URL): Code {
  const path = file instanceof URL ? fileURLToPath(file) : posix.resolve(running.process.cwd(), file);
  return running.machine.options.codeOf(path);
}

/** Returns the environment that a new process or thread gets. */
export function envOf(parent: RunningProcess, given?: object): Record<string, string> {
  const entries = Object.entries<string | number | undefined>(given ?? Reflect.get(parent.process, 'env'));
  return Object.fromEntries(entries.flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]])));
}

export function rejectFlags(what: string, { execArgv = [] }: Pick<ForkOptions, 'execArgv'>): void {
  rejectOptions(what, { execArgv: execArgv[0] }, { execArgv: 'all simulated processes share one real Node' });
}

/** Gives one side of a channel its `send`, `disconnect` and `connected`. `face` is `process` or the child's object. */
class Side {
  other: Side = this;
  readonly #running: RunningProcess;
  readonly #face: EventEmitter & { connected: boolean };
  readonly #wake: (event: () => void) => void;
  /** As in Node, messages wait for the first listener. */
  readonly #waiting: unknown[] = [];
  #isClosed = false;

  constructor(running: RunningProcess, face: EventEmitter, isAdvanced: boolean) {
    this.#running = running;
    this.#wake = wakeOf(running.context);
    const send = (message: unknown, ...rest: readonly unknown[]): boolean => this.#send(message, rest, isAdvanced);
    const disconnect = (): void => {
      if (this.#face.connected) this.close();
      else face.emit('error', nodeError('ERR_IPC_DISCONNECTED', 'IPC channel is already disconnected'));
    };
    this.#face = Object.assign(face, { connected: true, send, disconnect });
    face.on('newListener', (event) => event === 'message' && process.nextTick(() => this.#deliver()));
  }

  get isAwaited(): boolean {
    return this.#face.connected && this.#face.listenerCount('message') + this.#face.listenerCount('disconnect') > 0;
  }

  /** Closes both sides, after the messages that are on their way. */
  close(): void {
    this.#face.connected = false;
    for (const side of [this, this.other]) side.#running.later(() => side.#onClosed());
  }

  #onClosed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#face.connected = false;
    this.#wake(() => this.#face.emit('disconnect'));
  }

  #send(message: unknown, rest: readonly unknown[], isAdvanced: boolean): boolean {
    if (message === undefined)
      throw nodeError('ERR_MISSING_ARGS', 'The "message" argument must be specified', TypeError);
    if (typeof rest[0] === 'object' && rest[0] !== null) {
      throw new NotSimulated('Sending a socket or server to another process', 'simulated sockets have no handles');
    }
    const onSent = callbackIn<Sent>(rest);
    if (!this.#face.connected) {
      const error = nodeError('ERR_IPC_CHANNEL_CLOSED', 'Channel closed');
      process.nextTick(() => (onSent === undefined ? this.#face.emit('error', error) : onSent(error)));
      return false;
    }
    const copy: unknown = isAdvanced ? structuredClone(message) : JSON.parse(JSON.stringify(message));
    const { other } = this;
    if (this.#running.isOver) return false;
    other.#running.later(() => {
      other.#waiting.push(copy);
      other.#deliver();
    });
    if (onSent !== undefined) process.nextTick(onSent, null);
    return true;
  }

  #deliver(): void {
    while (this.#waiting.length > 0 && this.#face.listenerCount('message') > 0) {
      this.#wake(() => this.#face.emit('message', this.#waiting.shift(), undefined));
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

  /** `prepare` gets the new process before its program runs. */
  constructor(
    parent: RunningProcess,
    file: string | URL,
    args: readonly unknown[],
    options: ForkOptions,
    prepare?: (child: RunningProcess) => void,
  ) {
    super();
    const streams = [options.stdio ?? []].flat();
    rejectOptions('`fork`', options, UNSUPPORTED);
    rejectOptions(
      '`fork`',
      { stdio: streams.some((each) => !/^(?:inherit|ignore|ipc|[012])$/.test(`${each}`)) },
      { stdio: NO_PIPES },
    );
    rejectFlags('`fork`', options);
    const wake = wakeOf(parent.context);
    // A channel that is listened to keeps both of its processes alive.
    const handle: Handle = { keepsAlive: () => this.#isReferenced || own.isAwaited, release: () => own.close() };
    const onExit = (exit: Exit): void => {
      parent.later(() => {
        parent.context.handles.delete(handle);
        [this.exitCode, this.signalCode] = exit;
        wake(() => this.emit('exit', ...exit));
      });
      parent.later(() => wake(() => this.emit('close', ...exit)));
    };
    const isSilent = (streams[1] ?? streams[0]) === 'ignore';
    const launch = { code: codeAt(parent, file), args: args.map(String), env: envOf(parent, options.env) };
    const child = parent.machine.launch({ ...launch, parent, isSilent, onExit });
    this.#child = child;
    this.pid = child.pid;
    const own = new Side(parent, this, options.serialization === 'advanced');
    own.other = new Side(child, child.process, options.serialization === 'advanced');
    own.other.other = own;
    parent.context.handles.add(handle);
    child.context.handles.add({ keepsAlive: () => own.other.isAwaited, release: () => own.other.close() });
    child.process.chdir(posix.resolve(parent.process.cwd(), options.cwd ?? ''));
    prepare?.(child);
    child.later(() => child.run());
    process.nextTick(() => this.emit('spawn'));
    this.#limit(parent, options);
  }

  #limit({ context }: RunningProcess, { signal, timeout = 0, killSignal }: ForkOptions): void {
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
    const name = signalOf(signal);
    if (this.#child.isOver) return false;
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

/** Returns the simulated `node:child_process`. Only `fork` works, as nothing but Node programs can be simulated. */
export function childProcessOf(parent: RunningProcess): Exports {
  const fork = (file: string | URL, ...rest: readonly unknown[]): ChildProcess => {
    const args = Array.isArray(rest[0]) ? rest[0] : [];
    return new ChildProcess(parent, file, args, optionsIn(rest.filter((each) => each !== args)));
  };
  return withStubs('node:child_process', { fork });
}

/** Returns the name of a signal, or null for 0, which only asks whether a process exists. */
export function signalOf(signal: string | number): string | null {
  if (signal === 0) return null;
  const [name] = Object.entries(constants.signals).find((entry) => entry.includes(signal)) ?? [];
  if (name === undefined) throw nodeError('ERR_UNKNOWN_SIGNAL', `Unknown signal: ${signal}`, TypeError);
  if (STOPPING.includes(name)) throw new NotSimulated(`The signal ${name}`, 'only the fault `pause` stops a member');
  return name;
}
