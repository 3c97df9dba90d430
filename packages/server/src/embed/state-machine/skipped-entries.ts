/**
 * Remembers the commands that a member has skipped. While its log holds one, a start without that `skipEntries` would
 * apply it in the replay, or send it to a lagging member that applies it.
 */
import { join, resolve } from 'node:path';
import { PolderError } from '@polder/core/internal';
import { readChecksummedJson, writeChecksummedJsonSync } from '../../storage/disk/small-files.ts';

const FILE = 'skipped-entries';

export class SkippedEntries {
  /** The option `skipEntries`. */
  readonly #listed: readonly number[];
  /** Null without a data directory, because the log then ends with the process. */
  readonly #path: string | null;
  #recorded: readonly number[] = [];

  constructor(listed: readonly number[], dataDirectory: string | undefined) {
    this.#listed = listed;
    this.#path = dataDirectory === undefined ? null : join(resolve(dataDirectory), FILE);
  }

  /** Throws `InvalidOptions` if a log that begins at `firstIndex` holds a skipped entry which is no longer listed. */
  checkLog(firstIndex: number): void {
    if (this.#path === null) return;
    const recorded = readChecksummedJson<number[]>(this.#path);
    if (recorded === 'damaged') {
      const remedy = 'Check that skipEntries is the same as at the last start, and then remove the file';
      throw new PolderError('DiskError', `${this.#path} is damaged, so the skipped entries are unknown. ${remedy}.`);
    }
    this.#recorded = recorded === 'missing' ? [] : recorded;
    const unlisted = this.#recorded.filter((index) => index >= firstIndex && !this.#listed.includes(index));
    if (unlisted.length === 0) return;
    const problem = `This member has skipped entry ${unlisted.join(', ')}, which its log still holds`;
    const remedy = `Start all members with skipEntries: [${[...this.#listed, ...unlisted].join(', ')}]`;
    const alternative = `If that entry was listed by mistake, remove ${this.#path} at every member`;
    throw new PolderError('InvalidOptions', `${problem}. ${remedy}. ${alternative}.`);
  }

  /** Returns whether to skip the command at `index`. If so, that is durable before any later command is applied. */
  skip(index: number): boolean {
    if (!this.#listed.includes(index)) return false;
    if (this.#path === null || this.#recorded.includes(index)) return true;
    this.#recorded = [...this.#recorded, index];
    writeChecksummedJsonSync(this.#path, this.#recorded);
    return true;
  }
}
