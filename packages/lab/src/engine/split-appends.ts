import type { Outbox, RaftMessage } from '@polder/core';

/**
 * Makes each AppendEntries message carry entries of only one term. In real clusters, only the message size limit splits
 * entries.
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
