import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { createMachineAt, NEAR_GENERATION_END } from '../../test/kv/revision.ts';
import { ByteReader, ByteWriter, compareBytes, equalBytes, text, utf8 } from '../base/bytes.ts';
import { encodeKvRequest } from './codec.ts';
import type { KvRequest, KvResult } from './request.ts';
import { KvStateMachine } from './state-machine.ts';

/** A version of a key in the naive model; a null value is a deletion. */
interface Write {
  key: string;
  revision: number;
  value: string | null;
}

/** Keeps every version, and searches all of them for each read. */
class Model {
  writes: Write[] = [];
  revision: number;
  compactedRevision = -1;

  constructor(revision: number) {
    this.revision = revision;
  }

  stateAt(revision: number): Map<string, { create: number; mod: number; version: number; value: string }> {
    const keys = new Map<string, { create: number; mod: number; version: number; value: string }>();
    for (const write of this.writes.filter((each) => each.revision <= revision)) {
      const previous = keys.get(write.key);
      if (write.value === null) keys.delete(write.key);
      else {
        const createRevision = previous?.create ?? write.revision;
        keys.set(write.key, {
          create: createRevision,
          mod: write.revision,
          version: (previous?.version ?? 0) + 1,
          value: write.value,
        });
      }
    }
    return keys;
  }

  keysInRange(key: string, end: string, revision: number): string[] {
    const keys = [...this.stateAt(revision).keys()].filter((each) => {
      if (end === '') return each === key;
      return compareBytes(utf8(each), utf8(key)) >= 0 && (end === '\0' || compareBytes(utf8(each), utf8(end)) < 0);
    });
    return keys.sort((a, b) => compareBytes(utf8(a), utf8(b)));
  }
}

type Step =
  | { type: 'put'; key: string; value: string }
  | { type: 'delete'; key: string; end: string }
  | { type: 'txn'; key: string; otherKey: string; value: string }
  | { type: 'compact'; revisionsAgo: number }
  | { type: 'range'; key: string; end: string; revisionsAgo: number; limit: number; descend: boolean }
  | { type: 'reload' };

const keys = fc.constantFrom('a', 'a\0', 'a\0b', 'ab', 'b', 'ba', 'c', '\0', '\u{7f}', 'é');
const ends = fc.oneof(keys, fc.constantFrom('', '\0'));
/** How many revisions before the current revision a step targets. */
const revisionsAgo = fc.integer({ min: -1, max: 12 });
const steps: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ type: fc.constant('put' as const), key: keys, value: fc.string({ maxLength: 3 }) }),
  },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('delete' as const), key: keys, end: ends }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('txn' as const),
      key: keys,
      otherKey: keys,
      value: fc.string({ maxLength: 3 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('compact' as const), revisionsAgo }) },
  {
    weight: 8,
    arbitrary: fc.record({
      type: fc.constant('range' as const),
      key: keys,
      end: ends,
      revisionsAgo,
      limit: fc.integer({ min: 0, max: 4 }),
      descend: fc.boolean(),
    }),
  },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('reload' as const) }) },
);

class TestMachine {
  machine: KvStateMachine;
  #sequence = 0;

  constructor(revision: number) {
    this.machine = createMachineAt(revision);
  }

  apply(request: KvRequest): KvResult {
    const index = this.machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: ++this.#sequence, acknowledgedThrough: 0 };
    const result = this.machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
    if (result === null) throw new Error('a new proposal was not executed');
    return result;
  }

  reload(): void {
    const writer = new ByteWriter();
    this.machine.save(writer);
    const copy = new KvStateMachine();
    const reader = new ByteReader(writer.finish());
    copy.load(reader);
    reader.end();
    const resaved = new ByteWriter();
    copy.save(resaved);
    expect(equalBytes(writer.finish(), resaved.finish())).toBe(true);
    expect(copy.sizeBytes()).toBe(this.machine.sizeBytes());
    this.machine = copy;
  }
}

function runStep(model: Model, subject: TestMachine, step: Step): void {
  switch (step.type) {
    case 'put':
      model.writes.push({ key: step.key, revision: ++model.revision, value: step.value });
      subject.apply({ type: 'put', key: utf8(step.key), value: utf8(step.value) });
      break;
    case 'delete': {
      const deletedKeys = model.keysInRange(step.key, step.end, model.revision);
      if (deletedKeys.length > 0) model.revision++;
      for (const key of deletedKeys) model.writes.push({ key, revision: model.revision, value: null });
      const result = subject.apply({ type: 'deleteRange', key: utf8(step.key), rangeEnd: utf8(step.end) });
      expect(result).toMatchObject({ response: { deleted: deletedKeys.length, header: { revision: model.revision } } });
      break;
    }
    case 'txn': {
      if (step.key === step.otherKey) break;
      const exists = model.stateAt(model.revision).has(step.key);
      if (exists || model.stateAt(model.revision).has(step.otherKey)) model.revision++;
      if (exists) model.writes.push({ key: step.key, revision: model.revision, value: null });
      if (exists) model.writes.push({ key: step.otherKey, revision: model.revision, value: step.value });
      else if (model.stateAt(model.revision).has(step.otherKey)) {
        model.writes.push({ key: step.otherKey, revision: model.revision, value: null });
      }
      subject.apply({
        type: 'txn',
        compare: [{ key: utf8(step.key), target: 'create', result: 'greater', createRevision: 0 }],
        success: [
          { type: 'deleteRange', key: utf8(step.key) },
          { type: 'put', key: utf8(step.otherKey), value: utf8(step.value) },
        ],
        failure: [{ type: 'deleteRange', key: utf8(step.otherKey) }],
      });
      break;
    }
    case 'compact': {
      const revision = model.revision - step.revisionsAgo;
      const code =
        revision <= model.compactedRevision ? 'compacted' : revision > model.revision ? 'futureRevision' : null;
      const result = subject.apply({ type: 'compact', revision });
      if (code === null) model.compactedRevision = revision;
      expect(result.type === 'error' ? result.code : null).toBe(code);
      break;
    }
    case 'range':
      checkRange(model, subject, step);
      break;
    case 'reload':
      subject.reload();
      break;
  }
  expect(subject.machine.revision()).toBe(model.revision);
  expect(subject.machine.keyCount()).toBe(model.stateAt(model.revision).size);
}

function checkRange(model: Model, subject: TestMachine, step: Extract<Step, { type: 'range' }>): void {
  const requestedRevision = model.revision - step.revisionsAgo;
  const revision = requestedRevision <= 0 ? model.revision : requestedRevision;
  const result = subject.machine.query({
    type: 'range',
    key: utf8(step.key),
    rangeEnd: utf8(step.end),
    revision: requestedRevision,
    limit: step.limit,
    sortOrder: step.descend ? 'descend' : 'none',
  });
  if (revision > model.revision) return expect(result).toEqual({ type: 'error', code: 'futureRevision' });
  if (revision < model.compactedRevision) return expect(result).toEqual({ type: 'error', code: 'compacted' });
  if (result.type !== 'ok' || result.response.type !== 'range') throw new Error('expected a range response');
  const matchingKeys = model.keysInRange(step.key, step.end, revision);
  if (step.descend) matchingKeys.reverse();
  const expectedKeys = step.limit > 0 ? matchingKeys.slice(0, step.limit) : matchingKeys;
  expect(result.response.count).toBe(matchingKeys.length);
  expect(result.response.more).toBe(expectedKeys.length < matchingKeys.length);
  const state = model.stateAt(revision);
  const actual = result.response.kvs.map((kv) => ({
    key: text(kv.key),
    create: kv.createRevision,
    mod: kv.modRevision,
    version: kv.version,
    value: text(kv.value),
  }));
  expect(actual).toEqual(expectedKeys.map((key) => ({ key, ...state.get(key) })));
}

describe('the store against a naive model of all versions', () => {
  test('operations, reads at old revisions, compactions and reloads give the same results as the model (K1, K4, K5)', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(1, NEAR_GENERATION_END),
        fc.array(steps, { minLength: 1, maxLength: 60, size: 'max' }),
        (initialRevision, stepList) => {
          const model = new Model(initialRevision);
          const subject = new TestMachine(initialRevision);
          for (const step of stepList) runStep(model, subject, step);
        },
      ),
      { numRuns: 300 },
    );
  });
});
