/** Tracks the size of a disk's files, and its progress, by watching all operations. */
import type { Disk, DiskOperation, DiskResult } from '@polder/core/internal';

/** The common interface of `FileDisk` and `MemoryDisk`. */
export interface DiskWithCallback extends Disk {
  onComplete(deliver: (token: number, result: DiskResult) => void): void;
}

const MAX_BACKLOG_BYTES = 16 * 1024 * 1024;

export class MeasuredDisk implements DiskWithCallback {
  readonly #disk: DiskWithCallback;
  readonly #sizes = new Map<string, number>();
  #sizeBytes = 0;
  #pendingCount = 0;
  #backlogBytes = 0;
  /**
   * The file of each pending `size` operation, by token. These operations reveal the sizes of files that existed before
   * startup.
   */
  readonly #pendingSizeQueries = new Map<number, string>();

  constructor(disk: DiskWithCallback) {
    this.#disk = disk;
  }

  get releasesBytes(): boolean {
    return this.#disk.releasesBytes === true;
  }

  /** Total size of the files. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /**
   * Whether to accept a peer's message. Peers resend what is not acknowledged, and each copy is logged. So while an
   * operation hangs, the copies would fill the memory, and afterwards the disk.
   */
  admits(messageBytes: number): boolean {
    if (this.isBacklogged) return false;
    if (this.#pendingCount > 0) this.#backlogBytes += messageBytes;
    return true;
  }

  get isBacklogged(): boolean {
    return this.#backlogBytes >= MAX_BACKLOG_BYTES;
  }

  onComplete(deliver: (token: number, result: DiskResult) => void): void {
    this.#disk.onComplete((token, result) => {
      this.#pendingCount--;
      this.#backlogBytes = 0;
      const file = this.#pendingSizeQueries.get(token);
      this.#pendingSizeQueries.delete(token);
      if (file !== undefined && result.type === 'size') this.#setSize(file, result.sizeBytes);
      deliver(token, result);
    });
  }

  submit(token: number, operation: DiskOperation): void {
    this.#pendingCount++;
    this.#observe(token, operation);
    this.#disk.submit(token, operation);
  }

  #observe(token: number, operation: DiskOperation): void {
    switch (operation.type) {
      case 'append':
        return this.#setSize(operation.file, this.#getSize(operation.file) + operation.bytes.length);
      case 'truncate':
        return this.#setSize(operation.file, operation.length);
      case 'rename':
        this.#setSize(operation.to, this.#getSize(operation.file));
        return this.#forget(operation.file);
      case 'remove':
        return this.#forget(operation.file);
      case 'size':
        this.#pendingSizeQueries.set(token, operation.file);
        return;
      case 'sync':
      case 'syncDirectory':
      case 'read':
      case 'list':
        return;
      default:
        operation satisfies never;
    }
  }

  #getSize(file: string): number {
    return this.#sizes.get(file) ?? 0;
  }

  #setSize(file: string, sizeBytes: number): void {
    this.#sizeBytes += sizeBytes - this.#getSize(file);
    this.#sizes.set(file, sizeBytes);
  }

  #forget(file: string): void {
    this.#sizeBytes -= this.#getSize(file);
    this.#sizes.delete(file);
  }
}
