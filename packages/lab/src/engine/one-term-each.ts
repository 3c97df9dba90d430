import type { Outbox, RaftMessage } from '@polder/core';

/** Sends entries of only one term per message. In real clusters, only the size limit of a message splits them. */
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
