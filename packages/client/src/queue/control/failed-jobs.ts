/** The dead-letter list of a queue. A dead letter is the stored record of a failed job. */

import { del, get, getWithLimits, type Operation, when } from '../../store/operations.ts';
import type { BulkOptions, Entry } from '../../store/types.ts';
import { abortError } from '../../support/deadline.ts';
import { withUnitToMs } from '../../support/duration.ts';
import { ClientError } from '../../support/error.ts';
import type { CallScope } from '../call-scope.ts';
import { buildDeadLetterReads, deadLetterKey, type FailedJob, parseDeadLetter } from '../layout/dead-letters.ts';
import { formatHandle, type Handle } from '../layout/handles.ts';
import { prefixEnd } from '../layout/keys.ts';
import { type QueuedJob, storeJobs } from '../layout/new-jobs.ts';
import { chunk, compare, isUnchanged, packOperations, takeBatch } from '../layout/transactions.ts';
import { migrateOldJobs } from '../old-formats/old-jobs.ts';
import { reportRemoval, reportRetry } from '../waits/endings.ts';
import type { Page } from './lookup.ts';

// An import would fail in bundlers for browsers, which resolve this module although they leave it out.
const { hash } = process.getBuiltinModule('node:crypto');

/** Maximum jobs that one transaction reads or changes. */
const BATCH_JOBS = 32;
/** A handle must fit a URL, so it holds only the start of a longer key, and a digest of the whole key. */
const MAX_HANDLE_PATH_LENGTH = 512;

export interface ListedFailedJob extends FailedJob {
  readonly id: string;
  readonly handle: string;
}

type Action = 'retry' | 'discard';

export class FailedJobs {
  readonly #scope: CallScope;

  constructor(scope: CallScope) {
    this.#scope = scope;
  }

  async list(fromId: string, limit: number | undefined): Promise<readonly ListedFailedJob[]> {
    return this.parseAll(await this.#readOwn(deadLetterKey(this.#scope.keys, fromId), limit));
  }

  /** A cursor is an id, followed by `#` and the suffix that distinguishes the dead letters with that id. */
  async listPage(cursor: string, limit: number): Promise<Page<ListedFailedJob>> {
    const [, id = cursor, suffix = ''] = /^(.*)#(.*)$/s.exec(cursor) ?? [];
    const from = `${deadLetterKey(this.#scope.keys, id)}${suffix === '' ? '' : `#${suffix}`}`;
    const { failed } = this.#scope.keys;
    const ownEntries = await this.#readOwn(from, limit + 1);
    const next = ownEntries[limit];
    return {
      jobs: ownEntries.slice(0, limit).map((stored) => this.#parse(stored)),
      next: next === undefined ? null : `${this.#parse(next).id}#${next.key.slice(failed.length).split('#')[1] ?? ''}`,
    };
  }

  /** Returns the first `limit` dead letters from the key `start` on. The keys of a nested queue do not count. */
  async #readOwn(start: string, limit: number | undefined): Promise<Entry[]> {
    const { context, keys } = this.#scope;
    let own: Entry[] = [];
    for (let from = start; ;) {
      const { entries, more } = await context.store.range({ from, to: prefixEnd(keys.failed) }, { limit });
      own = own.concat(entries.filter((stored) => this.#belongsToQueue(stored)));
      const last = entries.at(-1);
      if (!more || last === undefined || own.length >= (limit ?? 0)) return own.slice(0, limit);
      const folderEnd = last.key.indexOf('/', keys.failed.length) + 1;
      from = folderEnd === 0 ? `${last.key}\0` : prefixEnd(last.key.slice(0, folderEnd));
    }
  }

  parseAll(entries: readonly Entry[]): ListedFailedJob[] {
    return entries.filter((stored) => this.#belongsToQueue(stored)).map((stored) => this.#parse(stored));
  }

  /** Resolves with false if no such job has failed. */
  async applyAction(action: Action, target: string | Handle): Promise<boolean> {
    const deadLetters = typeof target === 'string' ? await this.#readById(target) : await this.readByHandle(target);
    let changedCount = 0;
    for (const stored of deadLetters) changedCount += await this.#commit(action, [stored], undefined);
    return changedCount > 0;
  }

  /**
   * Applies the action to the jobs that had failed before the call, oldest first. Resolves with the number of jobs
   * changed.
   */
  async applyActionToAll(action: Action, options: BulkOptions): Promise<number> {
    const methodName = `${action}All`;
    const { store, clock } = this.#scope.context;
    const { olderThan, signal } = options;
    const cutoffMs =
      olderThan === undefined
        ? null
        : clock.wallMs() - withUnitToMs(olderThan, `The option olderThan of ${methodName}`);
    const isOldEnough = (stored: Entry): boolean =>
      cutoffMs === null || (this.#parse(stored).failedMs ?? Number.POSITIVE_INFINITY) <= cutoffMs;
    if (signal?.aborted) throw abortError(signal);
    const { read } = await store.txn([], [getWithLimits({ prefix: this.#scope.keys.failed }, { keysOnly: true })], [], {
      signal,
    });
    const listedEntries = read.flatMap(({ entries }) => entries).filter((stored) => this.#belongsToQueue(stored));
    let changedCount = 0;
    for (const batch of chunk(
      listedEntries.sort((a, b) => a.createRevision - b.createRevision),
      BATCH_JOBS,
    )) {
      if (signal?.aborted) throw abortError(signal);
      const currentEntries = await this.#readAgain(batch, signal);
      for (const remaining = currentEntries.filter(isOldEnough); remaining.length > 0;) {
        changedCount += await this.#commit(
          action,
          takeBatch(remaining, ({ key, bytes }) => 1.2 * bytes.length + 8 * key.length),
          signal,
        );
      }
    }
    return changedCount;
  }

  /** Returns the dead letters with this id, oldest first. */
  async #readById(id: string): Promise<Entry[]> {
    const { read } = await this.#scope.context.store.txn([], buildDeadLetterReads(this.#scope.keys, id));
    return read
      .flatMap(({ entries }) => entries)
      .filter((stored) => this.#belongsToQueue(stored))
      .sort((a, b) => a.createRevision - b.createRevision);
  }

  async readByHandle(handle: Handle): Promise<Entry[]> {
    const { context, keys } = this.#scope;
    const start = `${keys.failed}${handle.path.slice(0, MAX_HANDLE_PATH_LENGTH)}`;
    const span = handle.path.length > MAX_HANDLE_PATH_LENGTH ? { prefix: start } : start;
    const { read } = await context.store.txn([], [getWithLimits(span, { keysOnly: true })]);
    const matches = read
      .flatMap(({ entries }) => entries)
      .filter((stored) => this.#belongsToQueue(stored) && this.#toHandle(stored) === formatHandle(handle));
    return matches.length === 0 ? [] : this.#readAgain(matches, undefined);
  }

  /** Returns the dead letters that still exist, with any messages that they have received meanwhile. */
  async #readAgain(listedEntries: readonly Entry[], signal: AbortSignal | undefined): Promise<Entry[]> {
    const { read } = await this.#scope.context.store.txn(
      [],
      listedEntries.map(({ key }) => get(key)),
      [],
      { signal },
    );
    return read.flatMap(({ entries }, index) =>
      entries.filter(({ createRevision }) => createRevision === listedEntries[index]?.createRevision),
    );
  }

  /** Resolves with the number of jobs changed. Jobs that others have retried or discarded are skipped. */
  async #commit(action: Action, batch: readonly Entry[], signal: AbortSignal | undefined): Promise<number> {
    const { store, clock } = this.#scope.context;
    const conditions = batch.map((stored) => isUnchanged(stored.key, stored));
    const operations = batch.map(({ key }) => del(key));
    if (action === 'discard') {
      for (const stored of batch)
        operations.push(
          this.#deleteDedupKey(stored),
          ...reportRemoval(this.#scope, this.#parse(stored), clock.wallMs()),
        );
    } else {
      const jobs = batch.map((stored) => this.#toNewJob(stored));
      if (jobs.some(({ key }) => key !== undefined)) await migrateOldJobs(this.#scope);
      operations.push(...storeJobs(this.#scope.sortKeys, jobs), ...jobs.flatMap(reportRetry));
    }
    // After a conflict, or if the members' request limit is lower than the default, each job commits alone.
    const result = await store.txn(conditions, packOperations(operations), [], { signal }).catch((error: unknown) => {
      if (batch.length > 1 && error instanceof ClientError && error.code === 'TooLarge') return null;
      throw error;
    });
    if (result?.succeeded === true) return batch.length;
    let changedCount = 0;
    for (const stored of await this.#readAgain(batch, signal))
      changedCount += await this.#commit(action, [stored], signal);
    return changedCount;
  }

  #toNewJob(stored: Entry): QueuedJob {
    const { id, key, atOnce, priority, traceparent, workflow, addOrder, value = null } = this.#parse(stored);
    return {
      keys: this.#scope.keys,
      id,
      key,
      atOnce,
      priority,
      traceparent,
      workflow,
      addOrder,
      sortKey: this.#scope.sortKeys.create(0),
      json: JSON.stringify(value),
    };
  }

  /** Deletes the job's dedup key, unless it was written after the failure and so belongs to another job. */
  #deleteDedupKey(stored: Entry): Operation {
    const idKey = `${this.#scope.keys.idDedup}${this.#parseEncodedId(stored)}`;
    return when([compare(idKey, 'mod', 'less', stored.createRevision)], [del(idKey)]);
  }

  #parseEncodedId({ key }: Entry): string {
    return key.slice(this.#scope.keys.failed.length).replace(/#.*/, '');
  }

  /** Whether the key belongs to this queue. The keys of a queue named `NAME/failed` would have the same prefix. */
  #belongsToQueue({ key }: Entry): boolean {
    return !key.includes('/', this.#scope.keys.failed.length);
  }

  #parse(stored: Entry): ListedFailedJob {
    const id = decodeURIComponent(this.#parseEncodedId(stored));
    return { ...parseDeadLetter(stored), id, handle: this.#toHandle(stored) };
  }

  #toHandle({ key, createRevision }: Entry): string {
    const path = key.slice(this.#scope.keys.failed.length);
    const digest = path.length > MAX_HANDLE_PATH_LENGTH ? hash('sha256', path, 'base64url') : '';
    const shortPath = `${path.slice(0, MAX_HANDLE_PATH_LENGTH)}${digest}`;
    return formatHandle({ type: 'failed', revision: createRevision, path: shortPath });
  }
}
