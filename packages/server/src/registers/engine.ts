/**
 * Runs the registers of `@polder/core` (the key-value store with per-request consistency levels). They get their own
 * log, channel and clock. An engine cannot be restarted after it stops or fails.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import type { Membership, Network } from '@polder/core/internal';
import {
  type HostStatus,
  type RegisterOutcome,
  type RegisterRequest,
  RegistersHost,
  type RegisterTiming,
} from '@polder/core/registers';
import { REGISTER_TIMING } from '@polder/core/registers/internal';
import { asError } from '../base/errors.ts';
import { findSimulator } from '../base/simulator.ts';
import { raceDeadline } from '../base/waiting.ts';
import type { Host } from '../host/host.ts';
import type { MemberEnvironment } from '../host/options.ts';
import { RealWorld } from '../host/world/real-world.ts';
import { FileDisk } from '../storage/disk/file-disk.ts';
import { type DiskShortage, ShortageRetrier } from '../storage/disk/shortage-retrier.ts';
import { SoleLogGuard } from '../storage/disk/sole-log.ts';
import { REGISTERS_DIRECTORY } from '../storage/disk/state-kind.ts';
import { MemoryDisk, type MemoryVolume } from '../storage/memory-disk.ts';
import { MeasuredDisk } from './measured-disk.ts';
import { type RegistersSettings, toInitialData } from './settings.ts';

/**
 * Anti-entropy intervals, long enough that an idle store costs little. Any write missed by hinted handoff is fetched
 * within a second (`exchangeUs`), because its writer's pull ends the backoff (`idleExchangeUs`). An idle member still
 * notices within `awayUs` that a peer is away.
 */
const TIMING: RegisterTiming = { ...REGISTER_TIMING, exchangeUs: 1_000_000, idleExchangeUs: 2_000_000 };
const PROGRESS_INTERVAL_MS = 2_000;

/** The parts of the member that the registers use. */
export type MemberHost = Pick<Host<never, never, never, never>, 'options' | 'links' | 'onClose' | 'status'>;

export interface EngineOptions extends RegistersSettings, Pick<MemberEnvironment, 'fileSystem'> {
  /** The ids of the initial members, with which the register store was created. */
  readonly initialMembers: readonly number[];
  readonly isOutOfMemory: () => boolean;
  readonly network: Network;
  readonly onResponse: (id: number, outcome: RegisterOutcome) => void;
  /** Called after a fatal error. The engine must then be stopped. */
  readonly onFailure: (error: Error) => void;
  /** Called each time that the disk waits for space, descriptors or memory. */
  readonly onShortage: (shortage: DiskShortage) => void;
  /** Aborts `open`. */
  readonly signal: AbortSignal;
  readonly volume?: MemoryVolume | undefined;
}

export class RegistersEngine {
  readonly #world: RealWorld;
  readonly #registersHost: RegistersHost;
  readonly #disk: FileDisk | MemoryDisk;
  readonly #measuredDisk: MeasuredDisk;
  readonly #soleLogGuard: SoleLogGuard;
  #onOpened: ((error: Error | null) => void) | null = null;

  private constructor(memberHost: MemberHost, disk: FileDisk | MemoryDisk, options: EngineOptions) {
    const { self, cluster, logger, trustLog = false } = memberHost.options;
    const { initialMembers, buckets = [], initial = {}, network, onResponse, onFailure } = options;
    const fail = (error: unknown): void => {
      if (this.#onOpened === null) onFailure(asError(error));
      else this.#onOpened(asError(error));
    };
    this.#disk = disk;
    if (disk instanceof FileDisk) disk.onLost(fail);
    this.#measuredDisk = new MeasuredDisk(disk);
    this.#world = new RealWorld({
      network,
      disk: this.#measuredDisk,
      timers: memberHost.options.clock,
      onFailure: fail,
    });
    this.#registersHost = new RegistersHost({
      buckets,
      initial: toInitialData(initial),
      member: self.id,
      members: initialMembers,
      directory: disk.identity.directory,
      // A draw would shift the random numbers of every simulated run.
      ...(findSimulator() === null && { hashSeed: randomInt(2 ** 30) }),
      world: this.#world,
      timing: TIMING,
      waitsUntilJoined: true,
      cluster,
      trustLog,
      isOutOfMemory: options.isOutOfMemory,
      getFreeBytes: (peer) => network.getFreeBytes?.(peer) ?? Infinity,
      onWarning: (message) => logger.warn({ store: 'registers' }, message),
      onAnswer: onResponse,
      onStopped: fail,
    });
    this.#soleLogGuard = new SoleLogGuard(memberHost, disk, this.#registersHost.logEnd);
    this.#world.attach({
      onFrame: (from, frame) => this.#registersHost.onFrame(from, frame),
      onDisk: (token, result) => this.#registersHost.onDisk(token, result),
      onWake: () => this.#registersHost.onWake(),
      onUnreachable: () => {},
      tick: () => this.#tick(),
    });
  }

  /**
   * Resolves once the log has been read, and waits during a shortage. Throws `Aborted`, `CorruptLog`, `DiskError`, and
   * the errors of `FileDisk.open`.
   */
  static async open(memberHost: MemberHost, options: EngineOptions): Promise<RegistersEngine> {
    const { dataDirectory, cluster, self, logger, clock } = memberHost.options;
    const { fileSystem, signal, onShortage } = options;
    const owner = { cluster, member: self.name, ...(fileSystem === undefined ? {} : { fileSystem }) };
    const retrier = new ShortageRetrier(signal, { logger, onShortage });
    const disk =
      dataDirectory === undefined
        ? new MemoryDisk(options.volume)
        : await retrier.run(() => FileDisk.open(join(dataDirectory, REGISTERS_DIRECTORY), owner), true);
    disk.waitWhenFull({ logger, onShortage });
    const engine = await RegistersEngine.#create(disk, memberHost, options);
    const opened = new Promise<Error | null>((resolve) => {
      engine.#onOpened = resolve;
    });
    engine.#world.dispatch(() => engine.#registersHost.start());
    const logProgress = (): void => {
      if (disk.shortage === null) logger.info({ keys: engine.status().records }, "reading the registers' log");
    };
    const progressTimer = setInterval(logProgress, PROGRESS_INTERVAL_MS);
    const error = await raceDeadline(clock, { signal }, opened, (aborted) => aborted);
    clearInterval(progressTimer);
    engine.#onOpened = null;
    if (error === null) return engine;
    await engine.stop();
    throw error;
  }

  /** Creates the engine, and closes the disk if that fails. */
  static async #create(
    disk: FileDisk | MemoryDisk,
    memberHost: MemberHost,
    options: EngineOptions,
  ): Promise<RegistersEngine> {
    try {
      return new RegistersEngine(memberHost, disk, options);
    } catch (error) {
      await disk.close();
      throw error;
    }
  }

  receive(from: number, directoryId: number, frame: Uint8Array): void {
    if (this.#measuredDisk.admits(frame.length)) this.#world.onFrame(from, directoryId, frame);
  }

  /** Starts a request. `onResponse` is called once with the same id, unless the engine fails first. */
  request(id: number, request: RegisterRequest): void {
    this.#registersHost.request(id, request);
    this.#world.scheduleTick();
  }

  /** Switches the registers to a new membership epoch. */
  changeMembership(membership: Membership): void {
    this.#registersHost.changeMembership(membership);
    this.#world.scheduleTick();
  }

  /** Starts a pull from every peer. From now on, `peerProgress` refers to that pull. */
  sync(): void {
    this.#registersHost.sync();
    this.#tick();
  }

  get view(): Pick<
    RegistersHost,
    'usage' | 'isLogSuspect' | 'isInMinority' | 'isShortOfMemory' | 'peerProgress' | 'findHolders' | 'openBackup'
  > {
    return this.#registersHost;
  }

  cancel(id: number): void {
    this.#registersHost.cancel(id);
    this.#world.scheduleTick();
  }

  /** Cancels requests, and reports their outcomes before returning. */
  cancelNow(ids: Iterable<number>): void {
    for (const id of ids) this.#registersHost.cancel(id);
    this.#tick();
  }

  status(): HostStatus {
    return this.#registersHost.status();
  }

  /** Whether the registers' log is waiting for disk space. */
  get isDiskFull(): boolean {
    return this.#disk.shortage?.type === 'noSpace';
  }

  /** Whether the peers' messages are dropped, because an operation of the disk hangs. */
  get isBacklogged(): boolean {
    return this.#measuredDisk.isBacklogged;
  }

  /** Size of the registers' files. */
  get sizeBytes(): number {
    return this.#measuredDisk.sizeBytes;
  }

  async stop(): Promise<void> {
    this.#world.stop();
    this.#soleLogGuard.onClose();
    await this.#disk.close();
  }

  #tick(): void {
    this.#registersHost.turn();
    this.#soleLogGuard.onTick();
    if (this.#onOpened !== null && this.#registersHost.status().phase === 'running') this.#onOpened(null);
  }
}
