import { describe, expect, it } from 'vitest';
import { createSeededRandom } from '../../test/verification/simulation/world/disk.ts';
import { ByteReader, encodeToBytes, utf8 } from '../base/bytes.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import type { DiskOperation, World } from '../world/world.ts';
import { RegistersHost } from './index.ts';

const SEGMENT_BYTES = 4_096;
const WITHOUT_CHECKPOINTS = 2 ** 30;

/** A single member whose disk completes one operation per step, and whose replay applies two keys per turn. */
class Member {
  readonly disk: SimulatedDisk;
  host: RegistersHost;
  /** The files that were read after the start had written its boot record. */
  readonly rereadFiles: string[] = [];
  readonly #growthBytesMin: number;
  readonly #queue: { readonly token: number; readonly operation: DiskOperation }[] = [];
  #hasAppended = false;
  #nowMs = 1_000;

  constructor(disk: SimulatedDisk, growthBytesMin = WITHOUT_CHECKPOINTS) {
    this.disk = disk;
    this.#growthBytesMin = growthBytesMin;
    this.host = this.#createHost();
    this.host.start();
  }

  #createHost(): RegistersHost {
    const world: World = {
      clock: { monotonicUs: () => this.#nowMs * 1_000, wallMs: () => this.#nowMs, wakeAt: () => {} },
      network: { send: () => {} },
      disk: { submit: (token, operation) => this.#queue.push({ token, operation }) },
      random: { next: () => 0, below: () => 0 } as never,
    };
    return new RegistersHost({
      member: 1,
      members: [1],
      directory: 7,
      world,
      segmentBytes: SEGMENT_BYTES,
      checkpoint: { growthBytesMin: this.#growthBytesMin, pieceBytes: 1_000 },
      limits: { turnKeys: 2 },
      onAnswer: () => {},
      onStopped: () => {},
    });
  }

  step(): void {
    const next = this.#queue.shift();
    if (next !== undefined) {
      const { token, operation } = next;
      this.#hasAppended ||= operation.type === 'append';
      if (this.#hasAppended && operation.type === 'read') this.rereadFiles.push(operation.file);
      this.host.onDisk(token, this.disk.execute(operation));
    }
    this.host.turn();
  }

  /** Runs until the host has started or failed. */
  open(afterStep: () => void = () => {}): this {
    while (this.host.status().phase === 'opening') {
      this.step();
      afterStep();
    }
    return this;
  }

  /** Runs until the log has been checked, and one operation before it is read again. */
  checkLog(): this {
    while (!this.#hasAppended) this.step();
    return this;
  }

  settle(): void {
    do this.step();
    while (this.#queue.length > 0);
  }

  request(key: string): void {
    const value = utf8(String(this.#nowMs++).repeat(100));
    const options = { level: 'eventual', degradeTo: null, timeoutUs: 1_000_000, token: null } as const;
    this.host.request(this.#nowMs, { type: 'write', key, value, tag: null, ...options });
  }

  write(count: number, keyCount: number): this {
    for (let i = 0; i < count; i++) {
      this.request(`k${i % keyCount}`);
      this.settle();
    }
    return this;
  }

  save(): Uint8Array {
    return encodeToBytes((writer) => this.host.save(writer));
  }

  reload(): void {
    const saved = this.save();
    this.host = this.#createHost();
    this.host.load(new ByteReader(saved));
  }
}

function createCheckpointedLog(): Member {
  const member = new Member(new SimulatedDisk(), 1_000).open().write(200, 60);
  expect(member.host.status().checkpoints).toBeGreaterThan(0);
  return member;
}

describe('a start of the registers (L14)', () => {
  it('holds one segment of the log at a time', () => {
    const { disk, host } = new Member(new SimulatedDisk()).open().write(400, 1);
    expect(host.status().logBytes).toBeGreaterThan(40 * SEGMENT_BYTES);
    const restarted = new Member(disk);
    let maxHeldBytes = 0;
    restarted.open(() => {
      maxHeldBytes = Math.max(maxHeldBytes, restarted.save().length);
    });
    expect(maxHeldBytes).toBeLessThan(2 * SEGMENT_BYTES);
    expect(restarted.host.digest()).toEqual(host.digest());
    expect(restarted.host.status().logBytes).toBeGreaterThanOrEqual(host.status().logBytes);
  });

  it('reads a segment twice more only if it has both pieces of the checkpoint and other records', () => {
    const { disk, host } = createCheckpointedLog();
    const { rereadFiles, host: restarted } = new Member(disk).open();
    expect(restarted.digest()).toEqual(host.digest());
    expect(new Set(rereadFiles).size).toBeGreaterThan(6);
    // Nothing was written during the checkpoint, so only its first and last segments are mixed.
    expect(rereadFiles.length).toBeLessThanOrEqual(new Set(rereadFiles).size + 2);
  });

  it('continues after it was saved and loaded at any step', () => {
    const { disk, host } = createCheckpointedLog();
    const restarted = new Member(disk);
    restarted.open(() => restarted.reload());
    expect(restarted.host.digest()).toEqual(host.digest());
  });

  it('loses nothing if the power fails at any step', () => {
    const { disk, host } = createCheckpointedLog();
    for (let stepCount = 1, isRunning = false; !isRunning; stepCount++) {
      const restarted = new Member(disk);
      for (let i = 0; i < stepCount && !restarted.host.running; i++) restarted.step();
      isRunning = restarted.host.running;
      if (isRunning) expect(restarted.host.digest()).toEqual(host.digest());
      disk.crash(createSeededRandom(stepCount, 0));
    }
  });

  it.each<[string, (disk: SimulatedDisk, file: string) => unknown, string, string]>([
    ['a bit flips', (disk, file) => disk.corrupt(file, 2_000), 'CorruptLog', 'delete that directory'],
    ['a segment ends in zeros', (disk, file) => disk.truncateTail(file, 100, true), 'CorruptLog', 'is damaged'],
    ['a segment shrinks', (disk, file) => disk.truncateTail(file, 100), 'DiskError', 'changed its length'],
    ['a segment disappears', (disk, file) => disk.execute({ type: 'remove', file }), 'DiskError', 'ENOENT'],
    ['a read fails', (disk) => disk.failNext('read', 'EIO'), 'DiskError', 'Check the disk'],
  ])('fails if %s after the log was checked', (_, damage, code, message) => {
    const { disk } = new Member(new SimulatedDisk()).open().write(40, 40);
    const restarted = new Member(disk).checkLog();
    damage(disk, 'log-2.wal');
    expect(restarted.open().host.status().failure).toEqual({ code, message: expect.stringContaining(message) });
  });
});
