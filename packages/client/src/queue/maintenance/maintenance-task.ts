/**
 * Runs the maintenance tasks that only one worker of a queue needs to perform, such as rescuing stalled jobs. There is
 * no election: each worker acts after a delay that grows with its rank (its position in the registry).
 */
import type { Change, Span } from '../../store/types.ts';
import { Backoff } from '../../support/backoff.ts';
import { Alarm } from '../alarm.ts';
import type { TaskScope } from '../call-scope.ts';

/** `signal` is aborted when the worker stops claiming jobs under this registration. */
export interface MaintenanceScope extends TaskScope {
  readonly registration: { readonly standbyDelayMs: number };
}

/**
 * Starts a loop that runs `step`, and returns the `Alarm` (a timer that can also be fired early) that wakes the loop.
 * A step resolves with the delay until the next step, or with `'again'` if it committed something and more work may
 * remain. A step that throws is retried with backoff.
 */
export function startMaintenanceTask(
  { context, registration, signal }: MaintenanceScope,
  step: () => Promise<number | 'again'>,
): Alarm {
  const { clock } = context;
  const alarm = new Alarm(clock);
  const run = async (): Promise<void> => {
    const backoff = new Backoff(clock);
    for (await alarm.wait(); !signal.aborted; await alarm.wait()) {
      if (registration.standbyDelayMs > 0) await clock.sleep(registration.standbyDelayMs, signal, true);
      try {
        let stepResult = await step();
        while (stepResult === 'again') stepResult = await step();
        alarm.scheduleIn(stepResult);
        backoff.reset();
      } catch {
        await backoff.wait(signal);
        alarm.wake();
      }
    }
    alarm.cancel();
  };
  signal.addEventListener('abort', alarm.wake, { once: true });
  void run();
  return alarm;
}

/**
 * Calls `onPut` for each put to the key range `span` after `revision`, until the scope's signal is aborted. If puts may
 * have been missed, `onPut` receives null, and the caller must reread the range.
 */
export async function watchPuts(
  { context, keys, signal }: MaintenanceScope,
  span: Span,
  revision: number | null,
  onPut: (change: Change | null) => void,
): Promise<void> {
  const { store, clock } = context;
  const backoff = new Backoff(clock);
  for (let start = revision; !signal.aborted; start = null) {
    try {
      // When restarting the watch, read an arbitrary key, only to learn the store's current revision.
      const from = (start ?? (await store.get(keys.paused, { signal })).revision) + 1;
      if (start === null) onPut(null);
      for await (const change of store.watch(span, { from, signal, isBackground: true })) {
        if (change.type === 'put') onPut(change);
        backoff.reset();
      }
    } catch {
      await backoff.wait(signal);
    }
  }
}
