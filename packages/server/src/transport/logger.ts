import { performance } from 'node:perf_hooks';

/** Minimum interval between two identical warnings. Members retry connections every second. */
const MIN_INTERVAL_MS = 10 * 60_000;
/** Maximum number of different warnings to remember. */
const MAX_MESSAGES = 1_000;

/** The parts of pino that the transport uses. */
export interface TransportLogger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
}

/** Rate-limits identical warnings, and logs the suppressed ones at debug level. `clear` resets the limit. */
export class RateLimitedLogger implements TransportLogger {
  readonly #logger: TransportLogger;
  readonly #lastWarningMs = new Map<string, number>();

  constructor(logger: TransportLogger) {
    this.#logger = logger;
  }

  debug(fields: object, message: string): void {
    this.#logger.debug(fields, message);
  }

  info(fields: object, message: string): void {
    this.#logger.info(fields, message);
  }

  warn(fields: object, message: string): void {
    const nowMs = performance.now();
    if (nowMs < (this.#lastWarningMs.get(message) ?? Number.NEGATIVE_INFINITY) + MIN_INTERVAL_MS)
      return this.debug(fields, message);
    if (this.#lastWarningMs.size >= MAX_MESSAGES) this.clear();
    this.#lastWarningMs.set(message, nowMs);
    this.#logger.warn(fields, message);
  }

  clear(): void {
    this.#lastWarningMs.clear();
  }
}
