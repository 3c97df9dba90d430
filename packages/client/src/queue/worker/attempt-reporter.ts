/** Tells `onEnd`, the metrics and the simulator how each attempt has ended. Without `onEnd`, it warns of dead letters. */
import { errorText } from '../../recipes/shared/error-text.ts';
import { callListenerSafely } from '../../recipes/shared/user-callbacks.ts';
import { findObserver } from '../../store/simulator.ts';
import type { AsJson, AttemptResult, WorkOptions } from '../../store/types.ts';
import type { Clock, Moment } from '../../support/clock.ts';
import { recordJobEnd } from '../../telemetry/jobs.ts';
import type { QueueScope } from '../call-scope.ts';
import { waitingSinceMs } from '../layout/entries.ts';
import type { AttemptEnd } from '../replay/attempt-end.ts';
import type { ClaimedJob, Outcome } from './rounds.ts';

const MAX_WARNED_ID_LENGTH = 200;
const WARNING_INTERVAL_MS = 60_000;

/** When each queue may next warn, by the monotonic clock. A real process has one clock, and so has each simulated one. */
const nextWarningsByClock = new WeakMap<Clock, Map<string, number>>();

export interface EndedAttempt {
  readonly job: ClaimedJob;
  /** The attempt's `job.attempt`. */
  readonly attempt: number;
  readonly startedAt: Moment;
  readonly end: AttemptEnd;
  readonly ack: Outcome;
}

export function reportAttempt<T>(queue: QueueScope, onEnd: WorkOptions<T>['onEnd'], ended: EndedAttempt): void {
  const { job, attempt, startedAt, end } = ended;
  const { id, value } = job.payload;
  const outcome = nameOutcome(ended);
  const error = 'error' in end ? end.error : undefined;
  const tookMs = startedAt.elapsedMs();
  const waitedMs = Math.max(0, queue.context.clock.wallMs() - tookMs - waitingSinceMs(job.entry));
  const result = { id, value: value as AsJson<T>, attempt, outcome, error, tookMs, waitedMs };
  findObserver()?.report(describeEnd(end, result));
  try {
    recordJobEnd(queue.keys.name, result);
  } catch {
    // Ignore the error: the metrics SDK and any getters on the job's error are user code, which must not stop the
    // worker.
  }
  if (onEnd !== undefined) callListenerSafely('onEnd of work', () => onEnd(result));
  else if (outcome === 'failed') warnOfDeadLetter(queue, id);
}

function nameOutcome({ end, ack }: EndedAttempt): AttemptResult<unknown>['outcome'] {
  if (end.type === 'failed') return ack.type === 'deadLetter' ? 'failed' : 'again';
  return end.type === 'done' ? 'done' : 'interrupted';
}

function describeEnd(end: AttemptEnd, { id, attempt, outcome, error }: AttemptResult<unknown>): string {
  if (end.type === 'suspended') return `suspends job ${id}`;
  if (end.type === 'continued') return `continues job ${id}`;
  const explanation = end.type === 'failed' ? end.explanation : undefined;
  const cause = error === undefined ? '' : `: ${explanation ?? errorText(error)}`;
  return `ends attempt ${attempt} of job ${id} as "${outcome}"${cause}`;
}

/** The warning leaves out the error as well as the value, because an error often quotes the value. */
function warnOfDeadLetter({ context: { clock }, keys }: QueueScope, id: string): void {
  const nextWarnings = nextWarningsByClock.get(clock) ?? new Map<string, number>();
  nextWarningsByClock.set(clock, nextWarnings);
  if (clock.monotonicMs() < (nextWarnings.get(keys.name) ?? -Infinity)) return;
  nextWarnings.set(keys.name, clock.monotonicMs() + WARNING_INTERVAL_MS);
  const shortId = id.length > MAX_WARNED_ID_LENGTH ? `${id.slice(0, MAX_WARNED_ID_LENGTH)}…` : id;
  const problem = `The job ${JSON.stringify(shortId)} of the queue ${JSON.stringify(keys.name)} is dead-lettered, and others may follow without a warning for a minute`;
  const remedy =
    'Read the errors with queue.failed() or `polder job get`. The option onEnd of work replaces this warning';
  process.emitWarning(`${problem}. ${remedy}.`, { code: 'DeadLetter' });
}
