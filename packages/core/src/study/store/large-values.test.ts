/** The general search, with the newest rules and with values that a store on disk keeps in a tree of their own. */
import { describe, expect, it, vi } from 'vitest';
import { text, utf8 } from '../../base/bytes.ts';
import { LARGE_VALUES_TREE } from '../../kv/index.ts';
import { LARGE_VALUE_BYTES } from '../../kv/large-values.ts';
import { MemoryEngine } from '../../kv/memory-engine.ts';
import { KV_RULES } from '../../kv/rules.ts';
import { generalRaft } from '../raft/searches.ts';
import { done, kv, type Workload } from '../simulation/workloads/index.ts';
import { ask, askRead, found, get } from '../simulation/workloads/kv-requests.ts';
import type { StoreRequest } from './types.ts';

/** Makes every odd value large, in puts and comparisons. JSON ignores the spaces. */
function padded<Part>(part: Part): Part {
  if (Array.isArray(part)) return part.map(padded) as Part;
  if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return part;
  const fields = Object.entries(part).map(([name, field]) => {
    const isOdd = name === 'value' && field instanceof Uint8Array && Number(text(field)) % 2 === 1;
    return [name, isOdd ? utf8(text(field).padEnd(LARGE_VALUE_BYTES)) : padded(field)];
  });
  return Object.fromEntries(fields);
}

const registers = kv.registers({ keys: 3 });

/** Now and then, a client compacts the history up to the last change of a key. */
const workload: Workload<StoreRequest> = {
  ...registers,
  unrecorded: new Set(['compact']),
  begin: (choice) => (choice.draw(30) === 0 ? { f: 'compact', key: 'history', value: null } : registers.begin(choice)),
  next(intent, answers) {
    if (intent.f !== 'compact') return padded(registers.next(intent, answers));
    if (answers.length === 0) return askRead(get('key-0'));
    return answers.length === 1 ? ask({ type: 'compact', revision: found(answers[0], 'key-0').mod }) : done(null);
  },
};

describe('members that store large values apart', () => {
  it('keep every promise under random faults, while clients replace the values and compact the history', () => {
    const written = vi.spyOn(MemoryEngine.prototype, 'restore');
    const search = generalRaft({ durable: true, supportedRules: () => KV_RULES }).workload(workload);
    expect(search.run({ from: 1, seeds: 4 }).violations).toEqual([]);
    const changes = written.mock.calls.flatMap(([{ changes }]) => [...(changes.get(LARGE_VALUES_TREE) ?? [])]);
    expect(changes.filter(({ bytes }) => bytes !== null).length, 'values written').toBeGreaterThan(100);
    expect(changes.filter(({ bytes }) => bytes === null).length, 'values removed').toBeGreaterThan(100);
  });
});
