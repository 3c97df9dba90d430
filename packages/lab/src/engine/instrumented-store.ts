/** Instruments members that replicate the key-value store, to observe their votes. */
import { createEmptyBugHooks } from '@polder/core/protocols/internal';
import type { BugHooks } from '@polder/core/simulation';
import type { GetRecorder } from './engine.ts';

/** Whether a message grants a vote to its receiver. `role` is the receiver's role. */
export type VotePredicate<Message> = (message: Message, role: string) => boolean;

/**
 * Returns options that make simulated members report to the recorder. Tracing reuses the bug injection hooks
 * (`bugHooks`), but changes no behaviour. If `bug` is given, that bug is injected as well.
 */
export function createTracingOptions<Message, Rules>(
  getRecorder: GetRecorder,
  isVote: VotePredicate<Message>,
  bug: BugHooks<Message, Rules> = createEmptyBugHooks(),
): { readonly bugHooks: BugHooks<Message, Rules> } {
  const replica: typeof bug.replica = (inner, outbox, self) => {
    const step = inner.step.bind(inner);
    inner.step = (nowUs, event) => {
      if (event.type === 'receive' && isVote(event.message, inner.status().role))
        getRecorder()?.onVote(self.member, event.from);
      step(nowUs, event);
    };
    return bug.replica(inner, outbox, self);
  };
  return { bugHooks: { ...bug, replica } };
}
