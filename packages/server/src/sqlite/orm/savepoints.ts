/**
 * Isolates nested transactions that share one connection. A rollback undoes everything since its savepoint, so while a
 * nested transaction is open, statements and savepoints from outside it must wait.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { beginNested, commitNested, type Executor, rollBackNested } from './executor.ts';

/** The transaction itself, or a savepoint in it. */
class NestingLevel {
  readonly parent: NestingLevel | null;
  isOpen = true;
  #pendingCount = 0;
  #queueTail: Promise<unknown> = Promise.resolve();

  constructor(parent: NestingLevel | null) {
    this.parent = parent;
  }

  /**
   * Runs a statement after any queued work. If the queue is empty, the statement bypasses it, so the next statement
   * also starts immediately. Code written for synchronous drivers relies on that.
   */
  runStatement<Value>(statement: () => Promise<Value>): Promise<Value> {
    return this.#pendingCount === 0 ? statement() : this.enqueue(statement);
  }

  /** Runs `work` after all earlier work, or immediately if the queue is empty. */
  enqueue<Value>(work: () => Promise<Value>): Promise<Value> {
    const result = this.#pendingCount++ === 0 ? work() : this.#queueTail.then(work);
    const onSettled = (): number => this.#pendingCount--;
    this.#queueTail = result.then(onSettled, onSettled);
    return result;
  }
}

/** Shared by all transactions, because each AsyncLocalStorage instance slows down every promise of the process. */
const currentSavepoint = new AsyncLocalStorage<{ readonly owner: Savepoints; readonly level: NestingLevel }>();

export class Savepoints {
  readonly #execute: Executor;
  readonly #root = new NestingLevel(null);

  constructor(execute: Executor) {
    this.#execute = execute;
  }

  readonly execute: Executor = (...statement) => this.#currentLevel().runStatement(() => this.#execute(...statement));

  /** Runs `body` in a savepoint. If `body` throws, only its own changes are undone. */
  run<Result>(body: () => Promise<Result>): Promise<Result> {
    const level = new NestingLevel(this.#currentLevel());
    const finish = (end: typeof commitNested): Promise<void> => {
      level.isOpen = false;
      return level.enqueue(() => end(this.#execute));
    };
    return this.#currentLevel().enqueue(async () => {
      await beginNested(this.#execute);
      try {
        // Await inside the async context, so that a lazily executed query also starts in that context.
        const result = await currentSavepoint.run({ owner: this, level }, async () => await body());
        await finish(commitNested);
        return result;
      } catch (error) {
        await finish(rollBackNested);
        throw error;
      }
    });
  }

  #currentLevel(): NestingLevel {
    const context = currentSavepoint.getStore();
    let level = context?.owner === this ? context.level : null;
    while (level?.isOpen === false) level = level.parent;
    return level ?? this.#root;
  }
}
