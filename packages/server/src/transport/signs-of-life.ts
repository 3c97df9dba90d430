/**
 * Sends a sign of life every second between members that have nothing else to send. A paused process or a machine
 * without power does not close its connections, and TCP may lose data on them for many minutes.
 */
import { wrapFrame } from '@polder/core';
import { CHANNELS } from '../base/channels.ts';
import type { Connection } from './connection.ts';

/** Earlier versions send no signs of life and ignore frames on unknown channels. */
export const SIGN = wrapFrame(CHANNELS.keepAlive, new Uint8Array(0));
export const SIGN_EVERY_MS = 1_000;
/** Number of missed signs after which a peer counts as silent. etcd also waits 5 s. */
const SILENT_SIGNS = 5;
/** A peer that has missed fewer signs certainly runs. */
const DOUBTED_SIGNS = 2;

/**
 * Watches the data from one peer. It counts checks rather than time, because this process may have been paused itself.
 */
export class SignsOfLife {
  #connection: Connection | null = null;
  #bytesRead = 0;
  #silent = 0;

  /** Called when the peer has sent a sign on this connection. From then on signs are expected. */
  onSign(connection: Connection): void {
    if (this.#connection !== connection) this.#bytesRead = 0;
    this.#connection = connection;
  }

  /** Whether the peer was heard on this connection a moment ago. */
  isHeard(connection: Connection | null): boolean {
    return connection?.isOpen === true && connection === this.#connection && this.#silent < DOUBTED_SIGNS;
  }

  /** Returns whether the peer has been silent for too long. It must be called every second. */
  isMissed(connection: Connection | null): boolean {
    if (connection === null || connection !== this.#connection) {
      this.#silent = 0;
      return false;
    }
    // Compare received bytes, because a large frame takes long on a slow connection.
    this.#silent = connection.bytesRead === this.#bytesRead ? this.#silent + 1 : 0;
    this.#bytesRead = connection.bytesRead;
    return this.#silent >= SILENT_SIGNS;
  }
}
