/**
 * Injects serialization failures. PostgreSQL may fail a SERIALIZABLE transaction that overlaps another, even if their
 * rows differ, because predicate locks can cover whole pages and tables. The scheduler runs short transactions one
 * after the other, so the engine itself would rarely raise the error.
 */
import type { Host } from '../../runtime/host.ts';
import { errorResponse, type Message } from './messages.ts';
import type { Session } from './session.ts';
import { maskStatements } from './sql-script.ts';
import { isStep, pruneQueries, type Transaction } from './transaction.ts';

const FAILURE = errorResponse('40001', 'could not serialize access due to read/write dependencies among transactions');
const ISOLATION_LEVEL = /^(?:begin|start|set (?:local )?transaction)\b.*\bisolation level (\w+)/;

export class SerializationFault {
  readonly #host: Host;
  readonly #sessions: ReadonlySet<Session>;
  readonly #transactions: ReadonlyMap<Session, Transaction>;
  /** The connections whose current transaction has overlapped one that has since committed. */
  readonly #overlapped = new WeakSet<Session>();
  #isArmed = false;

  constructor(host: Host, sessions: ReadonlySet<Session>, transactions: ReadonlyMap<Session, Transaction>) {
    this.#host = host;
    this.#sessions = sessions;
    this.#transactions = transactions;
  }

  /** Allows one failure. Each eligible commit gets it with probability 1/2, so that it is not always the first. */
  arm(): void {
    this.#isArmed = true;
  }

  /** Called before a `COMMIT`. Returns the error with which it must fail, or null. */
  beforeCommit({ session, status, log }: Transaction): Message | null {
    if (!this.#isArmed || status !== 'T' || !this.#isSerializable(session)) return null;
    if (!log.some((entry) => isStep(entry) && entry.mayWrite)) return null;
    const concurrent = [...this.#sessions].filter((other) => other !== session && this.#isSerializable(other));
    for (const other of concurrent) this.#overlapped.add(other);
    if ((concurrent.length === 0 && !this.#overlapped.has(session)) || this.#host.draw(2) === 0) return null;
    this.#isArmed = false;
    this.#host.mark('an injected serialization failure');
    return FAILURE;
  }

  onTransactionEnd(session: Session): void {
    this.#overlapped.delete(session);
  }

  /** Whether the connection has a SERIALIZABLE transaction that is open, or that waits for the engine to begin. */
  #isSerializable(session: Session): boolean {
    const log = this.#transactions.get(session)?.log;
    const statements =
      log === undefined ? session.peekStatements().statements : pruneQueries(log).map(({ sql }) => sql);
    if (statements.length === 0) return false;
    const levels = statements.flatMap(maskStatements).flatMap((code) => ISOLATION_LEVEL.exec(code)?.[1] ?? []);
    return (levels.at(-1) ?? session.settings.get('default_transaction_isolation')?.toLowerCase()) === 'serializable';
  }
}
