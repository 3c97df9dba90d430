/** Checks snapshots soon after a start, so that a state which they would change shows in development. */
import { asError } from '../../../base/errors.ts';
import type { Host } from '../../../host/host.ts';

const FIRST_DELAY_MS = 1_000;

type CheckedHost = Pick<Host<never, never, never, never>, 'options' | 'onClose' | 'onStopped'>;

/** The delay doubles, because a state gets most of its kinds of values early. */
export function scheduleSnapshotChecks(host: CheckedHost, machine: { checkSnapshot(): void }): void {
  const schedule = (delayMs: number) =>
    host.options.clock.after(
      delayMs,
      () => {
        try {
          machine.checkSnapshot();
          cancel = schedule(2 * delayMs);
        } catch (error) {
          host.onStopped(asError(error));
        }
      },
      'background',
    );
  let cancel = schedule(FIRST_DELAY_MS);
  host.onClose(async () => cancel());
}
