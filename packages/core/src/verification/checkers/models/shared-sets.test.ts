import { expect, test } from 'vitest';
import { createRandomInt } from '../../../../test/verification/checkers/clients.ts';
import { checkLinearizable, type HistoryEvent } from '../index.ts';
import { SetInterner, type SharedSet } from './shared-sets.ts';

test('equal sets are the same object, regardless of insertion order and duplicates', () => {
  const interner = new SetInterner();
  const setsByName = new Map<string, SharedSet>();
  const namesBySet = new Map<SharedSet, string>();
  for (let seed = 0; seed < 300; seed++) {
    const randomInt = createRandomInt(seed);
    const pool = Array.from({ length: 3 }, () => randomInt(300));
    const elements = new Set<number>();
    let set = interner.empty;
    for (let i = 0; i < 12; i++) {
      const element = pool[randomInt(3)] as number;
      elements.add(element);
      set = interner.withElement(set, `${element}`);
      const name = [...elements].sort((a, b) => a - b).join();
      expect(setsByName.get(name) ?? set, `seed ${seed}`).toBe(set);
      expect(namesBySet.get(set) ?? name, `seed ${seed}`).toBe(name);
      setsByName.set(name, set);
      namesBySet.set(set, name);
    }
  }
});

test('a large set is checked without copying it for each added element', () => {
  const [clientCount, addCount] = [10, 10_000];
  const events: HistoryEvent[] = [];
  const emit = (process: number, type: 'invoke' | 'ok', f: string, value: unknown): void => {
    events.push({ index: events.length, process, type, f, key: '', value, time: 0 });
  };
  for (let i = 0; i < addCount + clientCount; i++) {
    if (i >= clientCount) emit(i % clientCount, 'ok', 'add', i - clientCount);
    if (i < addCount) emit(i % clientCount, 'invoke', 'add', i);
  }
  const all = Array.from({ length: addCount }, (_, i) => i);
  emit(clientCount, 'invoke', 'read', null);
  emit(clientCount, 'ok', 'read', all.toReversed());
  expect(checkLinearizable(events, { model: 'set' }).result).toBe('valid');
  emit(clientCount, 'invoke', 'read', null);
  emit(clientCount, 'ok', 'read', all.slice(1));
  expect(checkLinearizable(events, { model: 'set' }).result).toBe('invalid');
});
