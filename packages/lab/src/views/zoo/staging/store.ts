/** What clients do in the stagings of the replicated key-value store, and how a lost write is seen. */
import type { Effect, Outbox } from '@polder/core';
import { kv, type RaftTypes, type RunReport, type Workload } from '@polder/core/simulation';
import { logEntryOf } from '../../../engine/entry-text.ts';
import type { Written } from '../stagings.ts';

/** A write then takes as long as a message, so that it matters which one comes first. */
export const SLOW_DISKS = { minLatencyUs: 8_000, maxLatencyUs: 16_000 } as const;

const REGISTERS: Workload<RaftTypes['request']> = kv.registers({ keys: 1, mix: { reads: 35, writes: 65 } });

/** Clients write and read one key, `x`. */
export const ONE_KEY: typeof REGISTERS = {
  ...REGISTERS,
  begin: (choice) => ({ ...REGISTERS.begin({ ...choice, known: () => null }), key: 'x' }),
};

/** Clients only write, since a lost write shows without a read. */
export const WRITES: typeof REGISTERS = {
  ...REGISTERS,
  begin: ({ fresh }) => ({ f: 'write', key: 'x', value: fresh() }),
};

/** Notes what a replica writes into its log. */
export function noting<Message>(inner: Outbox<Message>, written: Written): Outbox<Message> {
  return {
    put: (effect: Effect<Message>) => {
      const record = effect.type === 'persist' ? effect.record : null;
      const entry =
        record?.type === 'entry' ? record.entry : record?.type === 'accepted' ? record.accepted.entry : null;
      if (entry !== null) written.set(logEntryOf(entry).text, entry.index);
      inner.put(effect);
    },
  };
}

/** Returns the values at lost places of the log, of which clients have heard that they are saved. */
export function lostValues({ history }: RunReport, written: Written, isLost: (index: number) => boolean): unknown[] {
  return history.flatMap(({ type, f, value }) =>
    type === 'ok' && f === 'write' && isLost(written.get(`x=${String(value)}`) ?? 0) ? [value] : [],
  );
}
