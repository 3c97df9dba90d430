/** Adds lease operations to another workload. */

import { checkArgument, NON_NEGATIVE } from '../../../../base/argument-checks.ts';
import { utf8 } from '../../../../base/bytes.ts';
import { WORKLOAD } from '../../../simulation/argument-validators.ts';
import {
  type ClientOperation,
  done,
  type Workload,
  type WorkloadContext,
} from '../../../simulation/workloads/workload.ts';
import type { StoreRequest } from '../types.ts';
import { proposeStep, readStep } from './kv-requests.ts';

/** The `key` of all lease operations. One key is enough, because each client uses one lease at a time. */
const LEASE_KEY = 'lease';
/** Simulated runs are short, so use the shortest TTL that the store accepts. */
const TTL_SECONDS = 1;
/** Lease IDs start above 2^53, because most real lease IDs are that large. */
const FIRST_ID = 2n ** 62n;

/**
 * Turns `share` percent of the operations into lease operations: `grant`, `attach` (a key), `keepAlive` and `revoke`.
 * No checker model covers keys that disappear with their lease, so these operations are left out of the history. The
 * protocol's own invariants check the leases instead.
 */
export function withLeases(workload: Workload<StoreRequest>, share = 15): Workload<StoreRequest> {
  const usage = 'withLeases(kv.registers(), 15)';
  checkArgument(WORKLOAD, workload, 'workload', usage);
  checkArgument(NON_NEGATIVE, share, 'share', usage);
  return {
    ...workload,
    unrecorded: new Set([...(workload.unrecorded ?? []), 'grant', 'attach', 'keepAlive', 'revoke']),
    begin: (context) => (context.draw(100) < share ? chooseLeaseOperation(context) : workload.begin(context)),
    next: (operation, responses) =>
      operation.key === LEASE_KEY ? nextLeaseStep(operation, responses.length) : workload.next(operation, responses),
  };
}

function chooseLeaseOperation({ draw, fresh, known }: WorkloadContext): ClientOperation {
  const lastLeaseOperation = known(LEASE_KEY);
  const roll = draw(100);
  // Sometimes grant a new lease without revoking the old one, which then expires.
  if (lastLeaseOperation === null || lastLeaseOperation.f === 'revoke' || roll < 10)
    return { f: 'grant', key: LEASE_KEY, value: fresh() };
  const f = roll < 40 || lastLeaseOperation.f === 'grant' ? 'attach' : roll < 90 ? 'keepAlive' : 'revoke';
  return { f, key: LEASE_KEY, value: lastLeaseOperation.value };
}

function nextLeaseStep(
  { f, value }: ClientOperation,
  responseCount: number,
): ReturnType<Workload<StoreRequest>['next']> {
  if (responseCount > 0) return done(value);
  const id = FIRST_ID + BigInt(Number(value));
  switch (f) {
    case 'grant':
      return proposeStep({ type: 'leaseGrant', id, ttlSeconds: TTL_SECONDS });
    case 'attach':
      return proposeStep({ type: 'put', key: utf8(`${LEASE_KEY}/${Number(value)}`), lease: id });
    case 'keepAlive':
      // The simulated member treats a `leaseGet` read as a keep-alive.
      return readStep({ type: 'leaseGet', id });
    default:
      return proposeStep({ type: 'leaseRevoke', id });
  }
}
