import type { Outbox, RaftMessage } from '@polder/core/internal';

/**
 * Makes each AppendEntries message carry entries of only one term. A real cluster splits a batch only at the message
 * size limit.
 */
export function splitAppendsByTerm(outbox: Outbox<RaftMessage>): Outbox<RaftMessage> {
  return {
    put: (effect) => {
      if (effect.type !== 'send' || effect.message.type !== 'append') return outbox.put(effect);
      const { entries } = effect.message;
      const firstTermEntries = entries.filter(({ term }) => term === entries[0]?.term);
      outbox.put({ ...effect, message: { ...effect.message, entries: firstTermEntries } });
    },
  };
}
