import { describe, expect, it } from 'vitest';
import { SnapshotTransfer } from '../consensus/snapshot-transfer.ts';
import { DEFAULT_TIMING } from '../consensus/timing.ts';
import { IncomingSnapshotWriter, type ReceiveProgress, SNAPSHOT_RULES } from './snapshot-install.ts';

const CHUNKS = 200;
const WINDOW = 4;
const STALL_US = 1_000_000;

/** A sender of one-byte chunks and its receiver, joined by an ordered link like TCP. */
class Link {
  sentChunkCount = 0;
  dropsReplies = false;
  #nowUs = 0;
  #lastToken = 0;
  #transfer = Link.#newTransfer();
  readonly #inFlightOffsets: number[] = [];
  readonly #receiver = new IncomingSnapshotWriter(() => ++this.#lastToken, SNAPSHOT_RULES);

  static #newTransfer(): SnapshotTransfer {
    const transfer = new SnapshotTransfer(
      { chunkBytes: 1, windowChunks: WINDOW, heldBytes: 0 },
      { nowUs: 0, syncUs: 0, ackBaseDelayUs: 0, timing: DEFAULT_TIMING },
    );
    transfer.onRead(9, CHUNKS, 0, 0);
    return transfer;
  }

  constructor() {
    this.#send();
  }

  get isComplete(): boolean {
    return this.#receiver.completeSnapshot !== null;
  }

  /** Delivers up to `count` chunks. The receiver writes each one before the next arrives. */
  deliver(count = Number.POSITIVE_INFINITY): void {
    for (let remaining = count; remaining > 0; remaining--) {
      const offset = this.#inFlightOffsets.shift();
      if (offset === undefined) return;
      const chunk = { index: 9, term: 1, offset, data: Uint8Array.of(1), done: offset === CHUNKS - 1 };
      this.#reply(this.#receiver.store(chunk) ?? this.#receiver.onDisk(this.#lastToken));
    }
  }

  stall(): void {
    this.#nowUs += STALL_US;
    this.#transfer.rewindIfStalled(this.#nowUs, STALL_US);
    this.#send();
  }

  changeLeader(): void {
    this.#inFlightOffsets.length = 0;
    this.#transfer = Link.#newTransfer();
    this.#send();
  }

  #reply(progress: ReceiveProgress | null): void {
    if (progress === null || this.dropsReplies) return;
    this.#transfer.onReply(progress.index, progress.nextOffset, this.#nowUs);
    this.#send();
  }

  #send(): void {
    const chunks = this.#transfer.nextChunks();
    this.sentChunkCount += chunks.length;
    this.#inFlightOffsets.push(...chunks.map(({ offset }) => offset));
  }
}

describe('a snapshot transfer', () => {
  it.each([1, 2, 10])(
    'retransmits only a few windows after its receiver has paused for %i timeouts (RI31)',
    (stalls) => {
      const link = new Link();
      link.deliver(3);
      for (let i = 0; i < stalls; i++) link.stall();
      link.deliver();
      expect(link.isComplete).toBe(true);
      expect(link.sentChunkCount).toBeLessThanOrEqual(CHUNKS + (stalls + 1) * WINDOW);
    },
  );

  it('continues after all acknowledgements of a window were lost (RI31)', () => {
    const link = new Link();
    link.deliver(3);
    link.dropsReplies = true;
    link.deliver();
    link.dropsReplies = false;
    for (let i = 0; i < 2; i++) {
      link.stall();
      link.deliver();
    }
    expect(link.isComplete).toBe(true);
  });

  it('resumes under a new leader without waiting for a timeout (RI31)', () => {
    const link = new Link();
    link.deliver(100);
    link.changeLeader();
    link.deliver();
    expect(link.isComplete).toBe(true);
    expect(link.sentChunkCount).toBeLessThanOrEqual(CHUNKS + 3 * WINDOW);
  });
});
