/** `node:cluster`: workers are child processes whose servers share their ports and get connections round-robin. */
import { EventEmitter } from 'node:events';
import type { Server } from 'node:net';
import { NO_PORT } from '../network/host-names.ts';
import { ChildProcess, createChildEnv, type ForkOptions } from './fork.ts';
import type { RunningProcess } from './machine.ts';

const POLICIES = { SCHED_NONE: 1, SCHED_RR: 2, schedulingPolicy: 2 };

interface Settings extends ForkOptions {
  readonly exec: string;
  readonly args: readonly string[];
}

/** The IPC endpoint: `process` in a worker, and the `ChildProcess` in the primary. */
type Channel = EventEmitter & Pick<ChildProcess, 'connected' | 'send' | 'disconnect'>;

/** A worker, as the primary or the worker itself sees it. */
class Worker extends EventEmitter {
  readonly id: number;
  readonly process: Channel;
  state = 'none';
  exitedAfterDisconnect: boolean | undefined;
  readonly #requestDisconnect: () => void;
  readonly kill: (signal?: string) => void;
  readonly destroy: (signal?: string) => void;

  constructor(id: number, channel: Channel, requestDisconnect: () => void, kill: (signal?: string) => void) {
    super();
    this.id = id;
    this.process = channel;
    this.#requestDisconnect = requestDisconnect;
    this.kill = kill;
    this.destroy = kill;
    for (const event of ['message', 'error']) channel.on(event, (...args) => this.emit(event, ...args));
  }

  send(...args: readonly unknown[]): boolean {
    return this.process.send(...args);
  }

  /** Asks the worker to close its servers, wait for their connections to end, and then close its IPC channel. */
  disconnect(): this {
    this.exitedAfterDisconnect = true;
    this.#requestDisconnect();
    return this;
  }

  isConnected(): boolean {
    return this.process.connected;
  }

  isDead(): boolean {
    return this.state === 'dead';
  }
}

class Primary extends EventEmitter {
  readonly isPrimary = true;
  readonly isMaster = true;
  readonly isWorker = false;
  readonly workers: Record<number, Worker> = {};
  settings: Partial<Settings> = {};
  readonly #process: RunningProcess;
  #lastId = 0;

  constructor(primaryProcess: RunningProcess) {
    super();
    this.#process = primaryProcess;
  }

  // These methods are arrow-function fields, because programs import them by name and call them unbound.
  readonly setupPrimary = (overrides: Partial<Settings> = {}): void => {
    const { executable, args } = this.#process.launchOptions;
    this.settings = { exec: executable.file, args, execArgv: [], ...this.settings, ...overrides };
    process.nextTick(() => this.emit('setup', this.settings));
  };

  readonly setupMaster = this.setupPrimary;

  readonly fork = (env: object = {}): Worker => {
    this.setupPrimary();
    const primaryProcess = this.#process;
    const { exec, args, ...options } = this.settings as Settings;
    const id = ++this.#lastId;
    // Emits the event on both the worker and the cluster.
    const emitWorkerEvent = (event: string, ...rest: readonly unknown[]): void => {
      worker.emit(event, ...rest);
      this.emit(event, worker, ...rest);
    };
    let requestDisconnect = (): void => {};
    const child = new ChildProcess(
      primaryProcess,
      exec,
      args,
      { ...options, env: { ...createChildEnv(primaryProcess), ...env } },
      (workerProcess) => {
        const self = becomeWorker(workerProcess, id, (callback) =>
          primaryProcess.schedule(() => callback(worker, emitWorkerEvent)),
        );
        requestDisconnect = () => workerProcess.schedule(() => self.disconnect());
      },
    );
    const worker: Worker = new Worker(id, child, requestDisconnect, (signal) => child.kill(signal));
    worker.on('message', (...message) => this.emit('message', worker, ...message));
    child.once('disconnect', () => {
      worker.exitedAfterDisconnect ??= false;
      worker.state = 'disconnected';
      emitWorkerEvent('disconnect');
    });
    child.once('exit', (code, signal) => {
      worker.state = 'dead';
      delete this.workers[id];
      emitWorkerEvent('exit', code, signal);
    });
    this.workers[id] = worker;
    process.nextTick(() => this.emit('fork', worker));
    return worker;
  };

  readonly disconnect = (onDone?: () => void): void => {
    const workers = Object.values(this.workers);
    const exits = workers.map((worker) => new Promise((done) => worker.process.once('exit', done)));
    for (const worker of workers) if (worker.isConnected()) worker.disconnect();
    void Promise.all(exits).then(() => onDone?.());
  };
}

/**
 * A callback that a worker sends to its primary. The primary invokes the callback with the sender's `Worker` object.
 */
type PrimaryCallback = (worker: Worker, emitWorkerEvent: (event: string, ...rest: readonly unknown[]) => void) => void;

/** Turns a new process into a worker, and returns its `cluster.worker`. */
function becomeWorker(
  workerProcess: RunningProcess,
  id: number,
  sendToPrimary: (callback: PrimaryCallback) => void,
): Worker {
  const channel = workerProcess.process as unknown as Channel;
  const servers = new Set<Server>();
  const requestDisconnect = (): void => {
    sendToPrimary((worker) => (worker.exitedAfterDisconnect = true));
    const openServers = [...servers].filter(({ listening }) => listening);
    const closePromises = openServers.map((server) => new Promise((done) => server.close(done)));
    void Promise.all(closePromises).then(() => channel.connected && channel.disconnect());
  };
  const self: Worker = new Worker(id, channel, requestDisconnect, () => {
    self.exitedAfterDisconnect = true;
    sendToPrimary((worker) => (worker.exitedAfterDisconnect = true));
    workerProcess.schedule(() => workerProcess.exit(0));
  });
  self.state = 'online';
  channel.once('disconnect', () => {
    self.emit('disconnect');
    // As in Node, a worker exits if its channel closes unexpectedly.
    if (self.exitedAfterDisconnect !== true) workerProcess.exit(0);
  });
  workerProcess.workerExports.cluster = { worker: self };
  workerProcess.context.onListening = (server, { address, port }) => {
    servers.add(server);
    const addressType = port === NO_PORT ? -1 : 4;
    sendToPrimary((worker, emitWorkerEvent) => {
      worker.state = 'listening';
      emitWorkerEvent('listening', { addressType, address: address === '::' ? null : address, port, fd: undefined });
    });
  };
  sendToPrimary((worker, emitWorkerEvent) => {
    worker.state = 'online';
    emitWorkerEvent('online');
  });
  return self;
}

/** Returns the simulated `node:cluster`. */
export function createClusterModule(currentProcess: RunningProcess): object {
  const { cluster: clusterExports } = currentProcess.workerExports;
  if (clusterExports === undefined) return Object.assign(new Primary(currentProcess), POLICIES, { Worker });
  return Object.assign(new EventEmitter(), clusterExports, {
    isPrimary: false,
    isMaster: false,
    isWorker: true,
    Worker,
  });
}
