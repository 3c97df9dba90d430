import { DEFAULT_LIMITS, decodeKvRequest, type KvRequest, type KvResult } from '@polder/core/kv';
import { describe, expect, it } from 'vitest';
import { noQuorumError } from '../base/errors.ts';
import { COMPACTION_STEP, type KvHost, MemberStore, type StoreDependencies } from './member-store.ts';

const NEWEST_REVISION = 10 ** 6;
const COMPACTED_RESULT: KvResult = { type: 'ok', response: { type: 'compact', header: { revision: NEWEST_REVISION } } };
const DEPENDENCIES = {
  space: { tryAdmit: () => true },
  limits: { current: DEFAULT_LIMITS },
  alarms: { corruption: { stopsWrites: false } },
} as unknown as StoreDependencies;
const ANN = { user: 'ann', since: 3 };

function compactRequest(steps: number): KvRequest & { readonly type: 'compact' } {
  return { type: 'compact', revision: steps * COMPACTION_STEP, physical: false };
}

/**
 * Proposes `request`, and returns the intermediate compactions that the member proposed before it. `localRevision` is
 * the member's current revision, and `newestRevision` is its revision after a read barrier.
 */
async function stepsProposedBefore(
  request: KvRequest,
  {
    compacted = 0,
    localRevision = NEWEST_REVISION,
    newestRevision = NEWEST_REVISION,
    result = COMPACTED_RESULT,
    isClient = false,
  } = {},
): Promise<KvRequest[]> {
  const proposals: KvRequest[] = [];
  let currentRevision = localRevision;
  const host = {
    options: { cluster: 'polder' },
    machine: { revision: () => currentRevision, compactRevision: () => compacted },
    requests: {
      readLinearizably: async () => {
        currentRevision = newestRevision;
      },
      propose: async (command: Uint8Array) => {
        proposals.push(decodeKvRequest(command));
        return { value: result };
      },
    },
  };
  const store = new MemberStore(host as unknown as KvHost, DEPENDENCIES);
  await (isClient ? store.forClient(ANN, { findAuthError: () => null }) : store).propose(request);
  const finalProposal = isClient ? { type: 'client', caller: ANN, request } : request;
  expect(proposals.pop()).toEqual(finalProposal);
  return proposals;
}

describe('compaction', () => {
  it('a compaction is split into steps, so that no entry blocks a member for long (K17)', async () => {
    expect(await stepsProposedBefore(compactRequest(3.5))).toEqual([
      compactRequest(1),
      compactRequest(2),
      compactRequest(3),
    ]);
    expect(await stepsProposedBefore(compactRequest(3.5), { compacted: 2 * COMPACTION_STEP })).toEqual([
      compactRequest(3),
    ]);
    expect(await stepsProposedBefore(compactRequest(1))).toEqual([]);
  });

  it('compacting to a future revision removes nothing, and a stale member runs a read barrier first (K5)', async () => {
    expect(
      await stepsProposedBefore(compactRequest(3), { localRevision: 5, newestRevision: 2 * COMPACTION_STEP }),
    ).toEqual([]);
    expect(await stepsProposedBefore(compactRequest(3), { localRevision: 5 })).toEqual([
      compactRequest(1),
      compactRequest(2),
    ]);
  });

  it('each step is checked against the caller’s permissions, and a denial stops further steps', async () => {
    const asClient = (request: KvRequest): KvRequest => ({ type: 'client', caller: ANN, request }) as KvRequest;
    expect(await stepsProposedBefore(compactRequest(3), { isClient: true })).toEqual([
      asClient(compactRequest(1)),
      asClient(compactRequest(2)),
    ]);
    const result: KvResult = { type: 'error', code: 'permissionDenied' };
    expect(await stepsProposedBefore(compactRequest(3), { isClient: true, result })).toEqual([
      asClient(compactRequest(1)),
    ]);
  });
});

it('a physical compaction that was applied has an unknown outcome if the leader is then lost', async () => {
  const host = {
    options: { cluster: 'polder' },
    machine: { revision: () => NEWEST_REVISION, compactRevision: () => 0, versions: { isCompacting: true } },
    requests: {
      readLinearizably: () => Promise.reject(noQuorumError()),
      propose: async () => ({ value: COMPACTED_RESULT }),
    },
  };
  const compaction = new MemberStore(host as unknown as KvHost, DEPENDENCIES).propose({
    ...compactRequest(1),
    physical: true,
  });
  await expect(compaction).rejects.toMatchObject({ code: 'Unknown', outcome: 'unknown' });
});
