import type { Logger } from 'pino';

/** Rate limit for the log. If the disk stalls, every request is slow, and a few lines are enough to show that. */
const LINES_PER_SECOND = 10;

export interface SlowRequest {
  readonly kind: 'proposal' | 'read';
  /** `done`, or the reason for the failure. */
  readonly outcome: string;
  readonly totalMs: number;
  /** For proposals: each phase's duration, measured from the previous phase. The durations sum to `totalMs`. */
  readonly partsMs?: Readonly<Record<string, number>>;
  readonly index?: number;
  readonly term: number;
  readonly role: string;
  /** This member's log positions. For a request that timed out, they show what the request was waiting for. */
  readonly appliedIndex: number;
  readonly committedIndex: number;
  readonly durableIndex: number;
}

export class SlowLog {
  readonly #logger: Pick<Logger, 'warn'>;
  readonly #nowUs: () => number;
  #windowStartUs = Number.NEGATIVE_INFINITY;
  #linesInWindow = 0;
  #suppressedLines = 0;

  constructor(logger: Pick<Logger, 'warn'>, nowUs: () => number) {
    this.#logger = logger;
    this.#nowUs = nowUs;
  }

  write(request: SlowRequest): void {
    const nowUs = this.#nowUs();
    if (nowUs - this.#windowStartUs >= 1_000_000) {
      this.#windowStartUs = nowUs;
      this.#linesInWindow = 0;
    }
    if (this.#linesInWindow >= LINES_PER_SECOND) {
      this.#suppressedLines++;
      return;
    }
    this.#linesInWindow++;
    const suppressed = this.#suppressedLines;
    this.#suppressedLines = 0;
    this.#logger.warn(suppressed === 0 ? request : { ...request, suppressed }, 'slow request');
  }
}
