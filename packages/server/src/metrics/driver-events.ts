import type { DriverEvent, DriverStatus } from '@polder/core';
import type { Logger } from 'pino';
import type { Exposition } from './exposition.ts';

/** Logs and counts what a driver reports about its disk. */
export class DriverEvents {
  readonly #logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  #stalls = 0;

  constructor(logger: Pick<Logger, 'info' | 'warn' | 'error'>) {
    this.#logger = logger;
  }

  record(event: DriverEvent): void {
    switch (event.type) {
      case 'diskStalled':
        this.#stalls++;
        return this.#logger.warn({ code: 'DiskStalled' }, 'the disk has stalled: a write does not complete');
      case 'diskResumed':
        return this.#logger.info('the disk completes writes again');
    }
  }

  write(out: Exposition, { isDiskStalled }: DriverStatus): void {
    out.gauge('polder_disk_stalled', 'Whether a write to the log or the store is overdue.', isDiskStalled ? 1 : 0);
    out.counter('polder_disk_stalls_total', 'Times that the disk has stalled.', this.#stalls);
  }
}
