import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { checkKvRequest } from './check.ts';
import type { RequestOp, TxnRequest } from './request.ts';

const txn = (success: RequestOp[], failure: RequestOp[] = []): TxnRequest => ({
  type: 'txn',
  compare: [],
  success,
  failure,
});

it('the shortcut for writes that do not overlap gives the verdict of the full duplicate check', async () => {
  const key = fc.constantFrom('a', 'b', 'c', 'd', 'e', '\0').map(utf8);
  const write = fc.oneof(
    fc.record({ type: fc.constant('put'), key }),
    fc.record({ type: fc.constant('deleteRange'), key, rangeEnd: key }, { requiredKeys: ['type', 'key'] }),
  );
  const writes = fc.array(write, { maxLength: 2 });
  const nested = fc.tuple(writes, writes).map(([success, failure]) => txn(success, failure));
  // Putting one key in both branches is a permitted overlap, which forces the full check.
  const put: RequestOp = { type: 'put', key: utf8('z') };
  await fc.assert(
    fc.property(fc.array(fc.oneof(write, nested), { maxLength: 4 }), (ops) => {
      expect(checkKvRequest(txn(ops))).toBe(checkKvRequest(txn([...ops, txn([put], [put])])));
    }),
    { numRuns: 500 },
  );
});
