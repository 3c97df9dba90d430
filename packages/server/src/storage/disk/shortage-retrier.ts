import { explainSystemError, isShortage, type Shortage } from '@polder/core/internal';
import type { Logger } from 'pino';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { asError } from '../../base/errors.ts';
import { classifyError } from '../../base/system-errors.ts';
import { sleep } from '../../base/waiting.ts';

const RETRY_MS = 100;

type DiskLogger = Pick<Logger, 'info' | 'warn'>;

export interface DiskShortage {
  readonly type: Shortage;
  /** The cause and its remedy. */
  readonly reason: string;
}

export interface ShortageObservers {
  readonly logger?: DiskLogger;
  /** Called each time that an operation has to wait. */
  readonly onShortage?: (shortage: DiskShortage) => void;
}

/** Retries file operations while space, descriptors or memory are lacking. A failed sync is never retried (zoo rule R24). */
export class ShortageRetrier {
  readonly #signal: AbortSignal;
  readonly #logger: DiskLogger | undefined;
  readonly #onShortage: ShortageObservers['onShortage'];
  readonly #shortageByOperation = new Map<unknown, DiskShortage>();

  constructor(signal: AbortSignal, { logger, onShortage }: ShortageObservers = {}) {
    this.#signal = signal;
    this.#logger = logger;
    this.#onShortage = onShortage;
  }

  /** What the longest-waiting operation lacks, or null. */
  get shortage(): DiskShortage | null {
    return this.#shortageByOperation.values().next().value ?? null;
  }

  /** Throws the operation's last error once the signal aborts. */
  async run<Value>(operation: () => Promise<Value>, waitsForSpace: boolean): Promise<Value> {
    try {
      for (;;) {
        try {
          return await operation();
        } catch (error) {
          // A short write reports a full disk without a system error.
          const type = classifyError(error) ?? (Object(error).code === 'DiskFull' ? 'noSpace' : null);
          if (!isShortage(type) || (type === 'noSpace' && !waitsForSpace)) throw error;
          const { code, remedy } = explainSystemError(type);
          const reason = `a file operation is waiting (${asError(error).message}). ${remedy}`;
          if (this.shortage === null) this.#logger?.warn({ code }, `${reason}; this member keeps retrying.`);
          this.#shortageByOperation.set(operation, { type, reason });
          this.#onShortage?.({ type, reason });
          if (!(await sleep(SYSTEM_CLOCK, RETRY_MS, this.#signal))) throw error;
        }
      }
    } finally {
      if (this.#shortageByOperation.delete(operation) && this.shortage === null && !this.#signal.aborted)
        this.#logger?.info('file operations are no longer waiting');
    }
  }
}
