/** Compares lookups of single keys with the general scan, over a wider range that holds no other key. */
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { apply, CorruptibleEngine, checkpoint, open } from '../../test/kv/integrity/corruptible-engine.ts';
import { utf8 } from '../base/bytes.ts';
import { encodeVersionUpgrade } from '../consensus/rules-version.ts';
import { LARGE_VALUE_BYTES } from './large-values.ts';
import type { RequestOp, TxnRequest } from './request.ts';
import { KvStateMachine } from './state-machine.ts';

const step = fc.record({
  name: fc.constantFrom('a', 'b', 'c'),
  write: fc.constantFrom('put', 'deleteRange', null),
  valueBytes: fc.constantFrom(0, 7, LARGE_VALUE_BYTES),
  version: fc.nat(2),
  hasCheckpoint: fc.boolean(),
  options: fc.record(
    {
      limit: fc.nat(2),
      revision: fc.nat(4),
      countOnly: fc.boolean(),
      keysOnly: fc.boolean(),
      minModRevision: fc.nat(9),
    },
    { requiredKeys: [] },
  ),
});

const stringify = (result: unknown): string =>
  JSON.stringify(result, (_, value: unknown) =>
    typeof value === 'bigint' || value instanceof Uint8Array ? String(value) : value,
  );

it('a single key gives the results and the scanned bytes of a range scan (K24)', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 15 }), (steps) => {
      // Both ends are explicit, because a request without a range end is exempt from counting its keys in advance.
      const [lookups, scans] = ['\0', '\0\0'].map((suffix) => {
        const store = open(new CorruptibleEngine());
        const { machine } = store;
        checkpoint(store, encodeVersionUpgrade(4));
        return steps.map(({ name, write, valueBytes, version, hasCheckpoint, options }) => {
          const key = utf8(name);
          const createTxn = (rangeEnd: Uint8Array, ...writes: RequestOp[]): TxnRequest => ({
            type: 'txn',
            compare: [{ key, rangeEnd, target: 'version', result: 'notEqual', version }],
            success: [...writes, { type: 'range', key, rangeEnd, ...options }],
            failure: [{ type: 'range', key, rangeEnd }],
          });
          const rangeEnd = utf8(name + suffix);
          expect(stringify(machine.query(createTxn(utf8(''))))).toBe(stringify(machine.query(createTxn(rangeEnd))));
          const writes = write === null ? [] : [{ type: write, key, rangeEnd, value: new Uint8Array(valueBytes) }];
          const result = apply(machine, createTxn(rangeEnd, ...writes));
          if (hasCheckpoint) checkpoint(store);
          return [stringify(result), machine.versions.scannedBytes];
        });
      });
      expect(lookups).toEqual(scans);
    }),
    { numRuns: 20 },
  );
});

it('a transaction on single keys scans no range', () => {
  const machine = new KvStateMachine();
  const key = utf8('a');
  apply(machine, { type: 'put', key });
  const scan = vi.spyOn(machine.versions.current, 'scan');
  const compare = [{ key, target: 'version', result: 'equal', version: 1 }] as const;
  machine.query({ type: 'txn', compare, success: [{ type: 'range', key }], failure: [] });
  apply(machine, { type: 'txn', compare, success: [{ type: 'deleteRange', key }], failure: [] });
  expect([machine.keyCount(), scan.mock.calls]).toEqual([0, []]);
});
