/**
 * One process of a workload. Faults can be injected into the process itself and into its connections to the members.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { constants } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { MemberProcess } from '../../up/member-process.ts';
import { HOST } from '../../up/plan.ts';
import type { ClockConditions } from '../member/messages.ts';
import type { CutMode, ProcessFault } from './process-faults.ts';

/** Processes always run the compiled file, even in tests. */
const PROGRAM = fileURLToPath(new URL('../../../dist/chaos/workload/main.js', import.meta.url));
const UNSHIFTED_CLOCK: ClockConditions = { driftPpm: 0, aheadMs: 0 };
/** A process that exits is restarted after this delay, as a service manager would do. */
const RESTART_AFTER_MS = 1_000;

/** The IPC message from `polder chaos` to a workload process. The first message starts the workload. */
export interface ProcessStateMessage {
  readonly name: string;
  readonly endpoints: readonly string[];
  /** Time zero for event timestamps, on the system's monotonic clock. */
  readonly originMs: number;
  readonly clock: ClockConditions;
  /** Whether the process should finish its work and exit. */
  readonly isEnding: boolean;
}

interface ProcessOptions {
  /** The path of the workload's module. */
  readonly path: string;
  /** Directory for the log and the events. */
  readonly directory: string;
  /** Client ports of the members, in the order of their IDs. */
  readonly ports: readonly number[];
  readonly originMs: number;
  /** Called for each successful operation that the process records. */
  readonly onSuccess: () => void;
  /** Called when the process exits before its work is done, without having been killed. */
  readonly onUnexpectedExit: (lastLines: string) => void;
}

export class ChaosProcess {
  readonly name: string;
  readonly eventsPath: string;
  readonly #process: MemberProcess;
  readonly #proxies: readonly TcpProxy[];
  readonly #options: ProcessOptions;
  #clock = UNSHIFTED_CLOCK;
  #startCount = 0;
  #shouldRun = false;
  #isEnding = false;
  #restartTimer: NodeJS.Timeout | undefined;

  private constructor(name: string, proxies: readonly TcpProxy[], options: ProcessOptions) {
    const { path, directory, onSuccess } = options;
    this.name = name;
    this.eventsPath = join(directory, `${name}.jsonl`);
    this.#proxies = proxies;
    this.#options = options;
    this.#process = new MemberProcess(name, path, join(directory, `${name}.log`), (_, code) => this.#onExit(code), {
      path: PROGRAM,
      arguments: [this.eventsPath],
      onMessage: onSuccess,
    });
  }

  static async start(name: string, options: ProcessOptions): Promise<ChaosProcess> {
    const proxies = await Promise.all(options.ports.map((port) => new TcpProxy(port).listen()));
    const chaosProcess = new ChaosProcess(name, proxies, options);
    chaosProcess.#start();
    return chaosProcess;
  }

  get isUp(): boolean {
    return this.#process.pid !== null;
  }

  /** Injects a fault. Returns null on success, or the reason why the fault cannot be injected. */
  async apply(fault: ProcessFault): Promise<string | null> {
    switch (fault.type) {
      case 'killProcess':
        this.#cancelRestart();
        if (this.isUp) await this.#process.kill();
        break;
      case 'startProcess':
        this.#start();
        break;
      case 'pauseProcess':
        if (!('SIGSTOP' in constants.signals)) return 'this system cannot pause processes';
        if (this.isUp && !this.#process.isPaused) this.#process.pause();
        break;
      case 'resumeProcess':
        if (this.#process.isPaused) this.#process.resume();
        break;
      case 'cutOff':
        for (const [i, proxy] of this.#proxies.entries())
          if (fault.members?.includes(i + 1) ?? true) proxy.setCut(fault.how);
        break;
      case 'reconnect':
        for (const proxy of this.#proxies) proxy.setCut(null);
        break;
      case 'shiftClock':
        this.#clock = { driftPpm: fault.driftPpm, aheadMs: fault.aheadMs };
        this.#sendState();
        break;
    }
    return null;
  }

  clearFaults(): void {
    for (const proxy of this.#proxies) proxy.setCut(null);
    this.#clock = UNSHIFTED_CLOCK;
    this.#sendState();
    if (this.#process.isPaused) this.#process.resume();
    this.#start();
  }

  /** Clears all faults of the process, and asks it to finish its work. */
  requestFinish(): void {
    this.#isEnding = true;
    this.clearFaults();
  }

  async stop(): Promise<void> {
    this.#cancelRestart();
    if (this.isUp) await this.#process.kill();
    for (const proxy of this.#proxies) proxy.close();
  }

  #start(): void {
    clearTimeout(this.#restartTimer);
    this.#shouldRun = true;
    if (this.isUp) return;
    this.#startCount++;
    this.#process.start();
    this.#sendState();
  }

  #cancelRestart(): void {
    this.#shouldRun = false;
    clearTimeout(this.#restartTimer);
  }

  #sendState(): void {
    const message: ProcessStateMessage = {
      name: `${this.name}.${this.#startCount}`,
      endpoints: this.#proxies.map(({ endpoint }) => endpoint),
      originMs: this.#options.originMs,
      clock: this.#clock,
      isEnding: this.#isEnding,
    };
    this.#process.send(message);
  }

  #onExit(code: number | null): void {
    if (!this.#shouldRun || (this.#isEnding && code === 0)) return;
    this.#options.onUnexpectedExit(this.#process.logTail());
    if (!this.#isEnding) this.#restartTimer = setTimeout(() => this.#start(), RESTART_AFTER_MS);
  }
}

/**
 * A TCP proxy between one process and one member. While the link is cut, the proxy holds bytes back. It delivers them
 * once the link is restored, as TCP retransmission would.
 */
export class TcpProxy {
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #port: number;
  /** Maps each downstream socket (the process's side) to its upstream socket (the member's side). */
  readonly #upstreamByDownstream = new Map<Socket, Socket>();
  #cutMode: CutMode | null = null;
  #endpoint = '';

  /** `port` is the member's client port. */
  constructor(port: number) {
    this.#port = port;
  }

  get endpoint(): string {
    return this.#endpoint;
  }

  async listen(): Promise<this> {
    await once(this.#server.listen(0, HOST), 'listening');
    this.#endpoint = `${HOST}:${(this.#server.address() as AddressInfo).port}`;
    return this;
  }

  /**
   * Cuts the link. `silent` holds back all bytes, `answers` holds back only responses, and `reset` destroys the
   * connections. Passing null restores the link.
   */
  setCut(cut: CutMode | null): void {
    this.#cutMode = cut;
    for (const [downstream, upstream] of this.#upstreamByDownstream) this.#updatePipes(downstream, upstream);
  }

  close(): void {
    this.setCut('reset');
    this.#server.close();
  }

  #accept(downstream: Socket): void {
    const upstream = connect({ port: this.#port, host: HOST, noDelay: true });
    this.#upstreamByDownstream.set(downstream, upstream);
    const end = (): void => {
      this.#upstreamByDownstream.delete(downstream);
      downstream.destroy();
      upstream.destroy();
    };
    for (const socket of [downstream, upstream]) socket.on('error', end).on('close', end);
    this.#updatePipes(downstream, upstream);
  }

  #updatePipes(downstream: Socket, upstream: Socket): void {
    downstream.unpipe(upstream);
    upstream.unpipe(downstream);
    if (this.#cutMode === 'reset') downstream.destroy();
    if (this.#cutMode === null || this.#cutMode === 'answers') downstream.pipe(upstream);
    if (this.#cutMode === null) upstream.pipe(downstream);
  }
}
