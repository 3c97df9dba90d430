import { closeSync, openSync, writeSync } from 'node:fs';
import { formatShiViz, type LoggedEvent } from '@polder/core/clocks';
import { shiVizHeader } from '@polder/core/clocks/internal';
import { PolderError } from '@polder/core/internal';
import { isError } from '../base/errors.ts';

/**
 * Writes the event log of one process as a ShiViz file. Writes are synchronous, so that a peer's vector clock never
 * refers to an event that this process lost in a crash. Each write takes a few microseconds.
 */
export class EventFile {
  readonly #descriptor: number;
  #isOpen = true;

  /**
   * Creates the file, or throws `EventLogExists`. A restarted process resets its vector clock, so it cannot append to
   * its old file.
   */
  constructor(path: string) {
    try {
      // Events contain key names, which may be confidential.
      this.#descriptor = openSync(path, 'wx', 0o600);
    } catch (cause) {
      if (!(isError(cause) && 'code' in cause && cause.code === 'EEXIST')) throw cause;
      const message = `${path} already exists from an earlier start. Use another file, and another process name such as orders#2.`;
      throw new PolderError('EventLogExists', message, { cause });
    }
    this.#write(shiVizHeader('polder'));
  }

  append(event: LoggedEvent): void {
    this.#write(formatShiViz(event, 'polder'));
  }

  /** Appends the events with a single write, and returns the number of bytes written. */
  appendAll(events: readonly LoggedEvent[]): number {
    return this.#write(events.map((event) => formatShiViz(event, 'polder')).join(''));
  }

  close(): void {
    if (this.#isOpen) closeSync(this.#descriptor);
    this.#isOpen = false;
  }

  #write(text: string): number {
    // The descriptor of a closed file may have been reused by now.
    if (!this.#isOpen)
      throw new PolderError('EventLogClosed', 'The event log is closed. Log events before you call `close`.');
    const bytes = Buffer.from(text);
    for (let written = 0; written < bytes.length;) written += writeSync(this.#descriptor, bytes, written);
    return bytes.length;
  }
}
