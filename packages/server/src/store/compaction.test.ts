import { DEFAULT_LIMITS, type KvResult } from '@polder/core/kv/internal';
import { expect, it } from 'vitest';
import { noQuorumError } from '../base/errors.ts';
import { type KvHost, MemberStore, type StoreDependencies } from './member-store.ts';

const NEWEST_REVISION = 10 ** 6;
const COMPACTED_RESULT: KvResult = { type: 'ok', response: { type: 'compact', header: { revision: NEWEST_REVISION } } };
const DEPENDENCIES = {
  space: { tryAdmit: () => true },
  limits: DEFAULT_LIMITS,
  alarms: { corruption: { stopsWrites: false } },
} as unknown as StoreDependencies;

it('a physical compaction that was applied has an unknown outcome if the leader is then lost', async () => {
  const host = {
    options: { cluster: 'polder' },
    machine: { revision: () => NEWEST_REVISION, versions: { isCompacting: true } },
    requests: {
      readLinearizably: () => Promise.reject(noQuorumError()),
      propose: async () => ({ value: COMPACTED_RESULT }),
    },
  };
  const compaction = new MemberStore(host as unknown as KvHost, DEPENDENCIES).propose({
    type: 'compact',
    revision: 1,
    physical: true,
  });
  await expect(compaction).rejects.toMatchObject({ code: 'Unknown', outcome: 'unknown' });
});
