import { checkArgument, fields, NON_NEGATIVE } from '../../../../base/argument-checks.ts';
import type { Json } from '../../../simulation/protocol.ts';
import { done, type Workload } from '../../../simulation/workloads/workload.ts';
import type { StoreRequest } from '../types.ts';
import { chooseKey, KEY_FIELDS, type KeyOptions } from './key-choice.ts';
import { findValue, get, guardedTxn, hasValue, proposeStep, put, readStep, succeeded } from './kv-requests.ts';

const MIX = fields<Mix>({ reads: NON_NEGATIVE, writes: NON_NEGATIVE }, 'reads', 'writes');

/** The percentages of reads and writes. The remaining operations are compare-and-sets. */
export interface Mix {
  readonly reads: number;
  readonly writes: number;
}

/** Mostly reads. */
export const READ_HEAVY: Mix = { reads: 80, writes: 15 };
/** Mostly writes. */
export const WRITE_HEAVY: Mix = { reads: 20, writes: 60 };
const BALANCED: Mix = { reads: 40, writes: 35 };

/** The workload `kv.registers`. Import it directly to keep the other workloads of `kv` out of a bundle. */
export function kvRegisters(options: KeyOptions & { readonly mix?: Mix } = {}): Workload<StoreRequest> {
  checkArgument(fields({ ...KEY_FIELDS, mix: MIX }), options, 'options', 'kv.registers({ keys: 3, mix: READ_HEAVY })');
  const { reads, writes } = options.mix ?? BALANCED;
  return {
    name: 'registers',
    model: 'cas-register',
    begin(context) {
      const key = chooseKey(options, context);
      const roll = context.draw(100);
      const lastOperationValue = context.known(key)?.value ?? null;
      const lastSeenValue = Array.isArray(lastOperationValue) ? (lastOperationValue[1] as Json) : lastOperationValue;
      if (roll < reads) return { f: 'read', key, value: null };
      if (roll < reads + writes || lastSeenValue === null) return { f: 'write', key, value: context.fresh() };
      return { f: 'cas', key, value: [lastSeenValue, context.fresh()] };
    },
    next({ f, key, value }, responses) {
      if (f === 'read') return responses.length === 0 ? readStep(get(key)) : done(findValue(responses[0], key).value);
      if (responses.length > 0) return succeeded(responses[0]) ? done(value) : done(value, 'fail');
      if (f === 'write') return proposeStep(put(key, value));
      const [oldValue, newValue] = value as readonly [Json, Json];
      return proposeStep(guardedTxn([hasValue(key, oldValue)], [put(key, newValue)]));
    },
  };
}
