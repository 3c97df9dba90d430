/**
 * Keep-alive frames, which members exchange every second. A paused process or a machine without power does not close
 * its connections, and TCP may take many minutes to notice.
 */
import { wrapFrame } from '@polder/core/internal';
import { CHANNELS } from '../base/channels.ts';
import type { Connection } from './connection.ts';

export const KEEP_ALIVE_FRAME = wrapFrame(CHANNELS.keepAlive, new Uint8Array(0));
export const KEEP_ALIVE_INTERVAL_MS = 1_000;
/** A peer counts as dead after this many intervals of silence. etcd also waits 5 s. */
const DEAD_AFTER_INTERVALS = 5;
const SUSPECT_AFTER_INTERVALS = DEAD_AFTER_INTERVALS / 2;

/** Judges the incoming connection of one peer. */
export class FailureDetector {
  /** The connection on which the peer has sent a keep-alive. Only there are further ones expected. */
  armedConnection: Connection | null = null;
  readonly #countSilentIntervals: () => number;
  #excusedChecks = 0;

  constructor(countSilentIntervals: () => number) {
    this.#countSilentIntervals = countSilentIntervals;
  }

  /** Postpones the timeout, without making a suspect peer look alive. */
  postpone(): void {
    this.#excusedChecks = Math.floor(SUSPECT_AFTER_INTERVALS);
  }

  isAlive(connection: Connection | null): boolean {
    return this.#isArmed(connection) && this.#countSilentIntervals() < SUSPECT_AFTER_INTERVALS;
  }

  /** Returns whether the peer has been silent for too long. Call this once per keep-alive interval. */
  checkForTimeout(connection: Connection | null): boolean {
    if (this.#excusedChecks-- > 0) return false;
    return this.#isArmed(connection) && this.#countSilentIntervals() >= DEAD_AFTER_INTERVALS;
  }

  #isArmed(connection: Connection | null): boolean {
    return connection?.isOpen === true && connection === this.armedConnection;
  }
}
