/**
 * The interface through which a member's protocol driver reaches the outside world. The simulator and the server each
 * implement it. There are no callbacks: the result of a disk operation arrives later as an event, which carries the
 * token that was passed to `submit`.
 */
import type { Random } from '../base/random.ts';

export interface World {
  readonly clock: Clock;
  readonly network: Network;
  readonly disk: Disk;
  readonly random: Random;
}

export interface Clock {
  /** Microseconds since an arbitrary start; never goes back. */
  monotonicUs(): number;
  /** Milliseconds since 1970 by this member's clock, which can be wrong and jump in both directions. */
  wallMs(): number;
  /** Sets the time of the next wake-up, replacing the earlier one. `Infinity` cancels it. */
  wakeAt(monotonicUs: number): void;
}

export interface Network {
  /**
   * Sends a frame, which may get lost, delayed, reordered or duplicated, but never changed. The sender must not modify
   * the frame afterwards.
   */
  send(peer: number, frame: Uint8Array): void;
  /** Returns how much could be sent to the peer without waiting for a full link. Default: no limit. */
  getFreeBytes?(peer: number): number;
  /**
   * Sends buffered frames now, ahead of unrelated work. Without this call, they are sent at the end of the driver
   * iteration.
   */
  flush?(): void;
}

/**
 * The files in the member's directory, by name. Operations on one file complete in the order in which they were
 * submitted. Appended bytes must not be modified afterwards, except as `releasesBytes` allows.
 */
export interface Disk {
  /** Whether the caller may reuse an append's buffer once the result is reported. Default: false. */
  readonly releasesBytes?: boolean;
  submit(token: number, operation: DiskOperation): void;
}

interface FileRange {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export type DiskOperation =
  | { readonly type: 'append'; readonly file: string; readonly bytes: Uint8Array }
  /**
   * Once this completes, the bytes appended to the file so far survive a power failure. That does not hold for bytes
   * whose sync has failed before, even in an earlier process: Linux keeps them readable, but marks their pages clean.
   * The disk therefore first overwrites the range `rewrite` in place, with the bytes that it already has.
   */
  | { readonly type: 'sync'; readonly file: string; readonly rewrite?: FileRange | undefined }
  /** Once this completes, earlier creations, renames and removals of files survive a power failure. */
  | { readonly type: 'syncDirectory' }
  | { readonly type: 'read'; readonly file: string; readonly offset: number; readonly length: number }
  | { readonly type: 'size'; readonly file: string }
  | { readonly type: 'truncate'; readonly file: string; readonly length: number }
  | { readonly type: 'rename'; readonly file: string; readonly to: string }
  | { readonly type: 'remove'; readonly file: string }
  | { readonly type: 'list' };

export type DiskResult =
  | { readonly type: 'done' }
  | { readonly type: 'bytes'; readonly bytes: Uint8Array }
  | { readonly type: 'size'; readonly sizeBytes: number }
  | { readonly type: 'names'; readonly names: readonly string[] }
  /** An I/O error. The member stops, because it cannot know what is on the disk (rule R24 of the bug zoo). */
  | { readonly type: 'error'; readonly code: string; readonly message: string };
