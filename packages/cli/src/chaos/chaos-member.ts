/** One real member of `polder chaos`, with the faults that can be injected into it. */
import { rmSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { MemberEntry } from '../cluster/cluster-file.ts';
import { type LinkFault, postLinkFaults } from '../cluster/member-http.ts';
import { formatLogTail } from '../up/log-lines.ts';
import { configPath } from '../up/member-config.ts';
import { MemberProcess } from '../up/member-process.ts';
import type { ClusterMember, MemberFault } from './cluster.ts';
import { flipStoreBit } from './damage.ts';
import type { DiskFailure, MessageFromMember, MessageToMember } from './member/messages.ts';
import { UnsyncedData } from './member/unsynced-data.ts';

/** Members always run the compiled file, even in tests. */
const PROGRAM = fileURLToPath(new URL('../../dist/chaos/member/main.js', import.meta.url));
const HEALTHY_CONDITIONS: MessageToMember = {
  disk: { isFull: false, syncSlowdown: 1, stalledPrefix: null },
  clock: { driftPpm: 0, aheadMs: 0 },
};
/** A member that exits is restarted after this delay, as a service manager would do. */
const RESTART_AFTER_MS = 1_000;
const LINKS_RETRY_MS = 200;
const LINKS_WAIT_MS = 1_000;

export interface MemberObserver {
  readonly onStarted: () => void;
  readonly onElected: (term: number) => void;
  /** Called when the member exits without being killed. `expectedCause` is the fault that explains the exit, if any. */
  readonly onExited: (logTail: string, expectedCause: string | null) => void;
}

export class ChaosMember implements ClusterMember {
  readonly entry: MemberEntry;
  readonly url: string;
  readonly #process: MemberProcess;
  readonly #dataDirectory: string;
  readonly #observer: MemberObserver;
  #conditions: MessageToMember = HEALTHY_CONDITIONS;
  #expectedExitCause: string | null = null;
  /**
   * Whether a bit of the store was flipped. If so, a crash is expected, because the bit may be in LMDB's own
   * structures. The next start then repairs the store.
   */
  #hasBitRot = false;
  #shouldRun = false;
  #isServing = false;
  #restartTimer: NodeJS.Timeout | null = null;
  #linkFaults: readonly LinkFault[] = [];

  /** `directory` holds the member's configuration, its log file, and the subdirectory `dataDirectoryName`. */
  constructor(directory: string, entry: MemberEntry, dataDirectoryName: string, observer: MemberObserver) {
    this.entry = entry;
    this.url = `http://${entry.clientHost}:${entry.clientPort}`;
    this.#observer = observer;
    this.#dataDirectory = join(directory, dataDirectoryName);
    this.#process = new MemberProcess(
      entry.name,
      configPath(directory, entry.name),
      join(directory, `${entry.name}.log`),
      (_, code) => this.#onExit(code),
      {
        path: PROGRAM,
        arguments: [syncRecordPath(this.#dataDirectory)],
        onMessage: (message) => this.#onMessage(message as MessageFromMember),
      },
    );
  }

  get id(): number {
    return this.entry.id;
  }

  get name(): string {
    return this.entry.name;
  }

  get isUp(): boolean {
    return this.#process.pid !== null;
  }

  get isPaused(): boolean {
    return this.#process.isPaused;
  }

  /** Whether the process has replayed its write-ahead log since its last start. */
  get isServing(): boolean {
    return this.#isServing;
  }

  /** Does nothing if the member is running. */
  start(): void {
    if (this.#restartTimer !== null) clearTimeout(this.#restartTimer);
    this.#restartTimer = null;
    this.#shouldRun = true;
    if (this.isUp) return;
    // If the disk is still full, the member may exit again.
    this.#expectedExitCause = this.#conditions.disk.isFull ? 'its disk is full' : null;
    this.#process.start();
    this.#process.send(this.#conditions);
  }

  async apply(fault: MemberFault): Promise<string | null> {
    const { disk, clock } = this.#conditions;
    switch (fault.type) {
      case 'crash':
        this.#shouldRun = false;
        if (this.isUp) await this.#process.kill();
        if (fault.power) new UnsyncedData(this.#dataDirectory, syncRecordPath(this.#dataDirectory)).losePower();
        break;
      case 'restart':
        this.start();
        break;
      case 'pause':
        if (!('SIGSTOP' in constants.signals)) return 'this system cannot pause processes';
        if (this.isUp && !this.isPaused) this.#process.pause();
        break;
      case 'resume':
        this.#resume();
        break;
      case 'clock':
        // Clock jumps accumulate: `stepMs` is added to the wall clock's current offset.
        this.#setConditions({ disk, clock: { driftPpm: fault.driftPpm, aheadMs: clock.aheadMs + fault.stepMs } });
        break;
      case 'diskFull':
        if (fault.full) this.#expectedExitCause = 'its disk is full';
        this.#setConditions({ clock, disk: { ...disk, isFull: fault.full } });
        break;
      case 'diskSlow':
        this.#setConditions({ clock, disk: { ...disk, syncSlowdown: fault.times } });
        break;
      case 'diskStall':
        this.#setConditions({ clock, disk: { ...disk, stalledPrefix: fault.stalled ? fault.prefix : null } });
        break;
      case 'wipe':
        this.#shouldRun = false;
        if (this.isUp) await this.#process.kill();
        for (const path of [this.#dataDirectory, syncRecordPath(this.#dataDirectory)])
          rmSync(path, { recursive: true, force: true });
        break;
      case 'storeRot':
        if (!flipStoreBit(this.#dataDirectory, fault.pick)) return 'the member has no store yet';
        this.#hasBitRot = true;
        break;
      case 'diskError':
        this.#expectedExitCause = `its disk failed (${fault.code})`;
        this.#process.send({ disk, clock, failNext: fault as DiskFailure });
        break;
    }
    return null;
  }

  revive(): void {
    this.#resume();
    this.start();
  }

  /** Clears the member's disk and clock faults. */
  repair(): void {
    this.#setConditions(HEALTHY_CONDITIONS);
  }

  /**
   * Resolves once the member has applied these link faults. If the member is unreachable, resolves after a short wait
   * and keeps retrying in the background.
   */
  async setLinks(linkFaults: readonly LinkFault[]): Promise<void> {
    this.#linkFaults = linkFaults;
    await Promise.race([this.#sendLinkFaults(), sleep(LINKS_WAIT_MS)]);
  }

  /** Asks the member to stop, and waits for it. */
  async stop(): Promise<void> {
    this.#shouldRun = false;
    if (this.#restartTimer !== null) clearTimeout(this.#restartTimer);
    await this.#process.stop();
  }

  #resume(): void {
    if (!this.isPaused) return;
    this.#process.resume();
    void this.#sendLinkFaults();
  }

  #setConditions(conditions: MessageToMember): void {
    this.#conditions = conditions;
    this.#process.send(conditions);
  }

  async #sendLinkFaults(): Promise<void> {
    const linkFaults = this.#linkFaults;
    while (this.#isServing && !this.isPaused && linkFaults === this.#linkFaults) {
      try {
        return await postLinkFaults({ name: this.entry.name, url: this.url }, linkFaults, null);
      } catch {
        // The member is busy, or has just been killed.
        await sleep(LINKS_RETRY_MS);
      }
    }
  }

  #onMessage(message: MessageFromMember): void {
    if (message.type === 'becameLeader') return this.#observer.onElected(message.term);
    this.#isServing = true;
    this.#observer.onStarted();
    void this.#sendLinkFaults();
  }

  /** `code` is null if a signal ended the process. */
  #onExit(code: number | null): void {
    this.#isServing = false;
    if (!this.#shouldRun) return;
    const expectedCause =
      this.#expectedExitCause ?? (this.#hasBitRot && code === null ? 'a bit of its store has flipped' : null);
    this.#hasBitRot = false;
    this.#observer.onExited(formatLogTail(this.#process.logTail()), expectedCause);
    this.#restartTimer = setTimeout(() => this.start(), RESTART_AFTER_MS);
  }
}

/**
 * Returns the directory in which `UnsyncedData` tracks what was synced. It is a sibling of the member's data directory.
 */
function syncRecordPath(dataDirectory: string): string {
  return `${dataDirectory}-synced`;
}
