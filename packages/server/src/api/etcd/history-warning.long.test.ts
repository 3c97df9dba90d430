import { utf8 } from '@polder/core/internal';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { startMember } from '../../embed/member/member.ts';
import { HistoryWarning } from './history-warning.ts';

const QUOTA_BYTES = 1_000_000;

function setUp(hasRetention = false, registerBytes = 0) {
  const store = new MemoryStore();
  const warnings: { historyBytes?: number; message: string }[] = [];
  const measureUsedBytes = () => store.status().sizeBytes + registerBytes;
  const monitor = new HistoryWarning(
    {
      status: () => ({ ...store.status(), quotaBytes: QUOTA_BYTES, measureUsedBytes }),
      versions: () => store.versions(),
    },
    { hasRetention, warn: (fields, message) => warnings.push({ ...fields, message }), signal: AbortSignal.any([]) },
  );
  /** Each put adds 100 bytes. */
  const putAndCheck = async (count: number, keyOf: (index: number) => number): Promise<void> => {
    for (let index = 0; index < count; index++) {
      await store.propose({ type: 'put', key: utf8(String(keyOf(index)).padStart(5, '0')), value: new Uint8Array(95) });
    }
    await monitor.check();
  };
  return { store, warnings, putAndCheck };
}

test('warns once at each threshold, with the size of the history and the remedy', async () => {
  const { warnings, putAndCheck } = setUp();
  await putAndCheck(4_900, (index) => index % 2_100);
  expect(warnings).toEqual([]);
  await putAndCheck(100, () => 0);
  await putAndCheck(1_000, () => 0);
  expect(warnings).toMatchObject([{ historyBytes: 290_000 }]);
  expect(warnings[0]?.message).toMatch(/50 % of the quota.*"polder compact 5001".*omit --auto-compaction-retention/);
  await putAndCheck(1_000, () => 0);
  expect(warnings).toHaveLength(2);
});

test('warns before history fills what the registers leave of the quota', async () => {
  const { warnings, putAndCheck } = setUp(false, 600_000);
  await putAndCheck(2_000, () => 0);
  expect(warnings).toMatchObject([{ message: expect.stringContaining('80 % of the quota') }]);
});

test('does not warn if live data, not history, takes up most of the space', async () => {
  const { store, warnings, putAndCheck } = setUp();
  await store.propose({ type: 'put', key: utf8('large'), value: new Uint8Array(500_000) });
  await putAndCheck(3_000, () => 0);
  expect(warnings).toEqual([]);
});

test('warns again after a compaction, and suggests shortening the retention if it is configured', async () => {
  const { store, warnings, putAndCheck } = setUp(true);
  await putAndCheck(5_000, () => 0);
  await store.propose({ type: 'compact', revision: store.machine.revision() });
  while (store.machine.versions.continueCompaction());
  await putAndCheck(1, () => 0);
  await putAndCheck(5_000, () => 0);
  expect(warnings.map(({ message }) => message.includes('shorten'))).toEqual([true, true]);
});

test('a member logs the warning while it still accepts writes', async () => {
  const lines: string[] = [];
  await using member = await startMember({
    quotaBytes: QUOTA_BYTES,
    autoCompactionRetention: 0,
    logTo: { write: (line) => lines.push(line) },
  });
  for (let round = 0; round < 6; round++) await member.put('key', new Uint8Array(100_000));
  await expect.poll(() => lines.join('')).toContain('of it is history');
  await member.put('key', 'still accepted');
});
