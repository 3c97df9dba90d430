/** Instruments members that replicate the key-value store, to observe their votes and log entries. */
import type { Effect, LogRecord } from '@polder/core/internal';
import { createEmptyBugHooks } from '@polder/core/protocols/internal';
import type { BugHooks } from '@polder/core/simulation';
import { toLogEntry } from './entry-text.ts';
import type { Recorder } from './recorder.ts';

/** The callbacks through which instrumented members report. */
export type StoreTracer = Pick<Recorder, 'onEntry' | 'onRecovered' | 'onVote'>;

/** Whether a message grants a vote to its receiver. `role` is the receiver's role. */
export type VotePredicate<Message> = (message: Message, role: string) => boolean;

/**
 * Returns options that make simulated members report to the tracer. Tracing reuses the bug injection hooks
 * (`bugHooks`), but changes no behaviour. If `bug` is given, that bug is injected as well.
 */
export function createTracingOptions<Message, Rules>(
  getTracer: () => StoreTracer | null,
  isVote: VotePredicate<Message>,
  bug: BugHooks<Message, Rules> = createEmptyBugHooks(),
): { readonly bugHooks: BugHooks<Message, Rules> } {
  const replica: typeof bug.replica = (inner, outbox, self) => {
    const { member } = self;
    const put = outbox.put.bind(outbox);
    outbox.put = (effect: Effect<Message>) => {
      const entry = effect.type === 'persist' ? extractEntry(effect.record) : null;
      if (entry !== null) getTracer()?.onEntry(member, toLogEntry(entry));
      put(effect);
    };
    const step = inner.step.bind(inner);
    inner.step = (nowUs, event) => {
      if (event.type === 'start') {
        const { entries, accepted = [] } = event.recovered;
        getTracer()?.onRecovered(member, [...entries, ...accepted.map(({ entry }) => entry)].map(toLogEntry));
      }
      if (event.type === 'receive' && isVote(event.message, inner.status().role))
        getTracer()?.onVote(member, event.from);
      step(nowUs, event);
    };
    return bug.replica(inner, outbox, self);
  };
  return { bugHooks: { ...bug, replica } };
}

function extractEntry(record: LogRecord) {
  if (record.type === 'accepted') return record.accepted.entry;
  return record.type === 'entry' ? record.entry : null;
}
