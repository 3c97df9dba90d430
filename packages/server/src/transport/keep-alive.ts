/**
 * Keep-alive frames, which members exchange every second. A paused process or a machine without power does not close
 * its connections, and TCP may take many minutes to notice.
 */
import { wrapFrame } from '@polder/core';
import { CHANNELS } from '../base/channels.ts';
import type { Connection } from './connection.ts';

/** Older versions ignore this frame, because they do not know its channel. */
export const KEEP_ALIVE_FRAME = wrapFrame(CHANNELS.keepAlive, new Uint8Array(0));
export const KEEP_ALIVE_INTERVAL_MS = 1_000;
/** Number of missed keep-alives after which a peer counts as dead. etcd also waits 5 s. */
const DEAD_AFTER_MISSES = 5;
/** A peer that has missed fewer keep-alives than this is considered alive. */
const SUSPECT_AFTER_MISSES = 2;

/**
 * A failure detector for one peer. It counts missed checks rather than elapsed time, so that a pause of this process
 * does not make the peer look dead.
 */
export class FailureDetector {
  #connection: Connection | null = null;
  #bytesRead = 0;
  #missedChecks = 0;

  /** Called when the peer has sent a keep-alive on this connection. From then on, keep-alives are expected. */
  onKeepAlive(connection: Connection): void {
    if (this.#connection !== connection) this.#bytesRead = 0;
    this.#connection = connection;
  }

  /** Postpones the timeout, without making a suspect peer look alive. */
  postpone(): void {
    this.#missedChecks = Math.min(this.#missedChecks, SUSPECT_AFTER_MISSES);
  }

  /** Whether data from the peer has recently arrived on this connection. */
  isAlive(connection: Connection | null): boolean {
    return connection?.isOpen === true && connection === this.#connection && this.#missedChecks < SUSPECT_AFTER_MISSES;
  }

  /** Returns whether the peer has been silent for too long. Call this once per keep-alive interval. */
  checkForTimeout(connection: Connection | null): boolean {
    if (connection === null || connection !== this.#connection) {
      this.#missedChecks = 0;
      return false;
    }
    // Any received bytes count, because a large frame can delay keep-alives on a slow connection.
    this.#missedChecks = connection.bytesRead === this.#bytesRead ? this.#missedChecks + 1 : 0;
    this.#bytesRead = connection.bytesRead;
    return this.#missedChecks >= DEAD_AFTER_MISSES;
  }
}
