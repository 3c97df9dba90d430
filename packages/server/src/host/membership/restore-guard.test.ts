import { afterEach, expect, test, vi } from 'vitest';
import { startMember } from '../../embed/member/member.ts';
import { NO_BACKUP } from '../../storage/restore/backup-id.ts';
import { RestoreGuard } from './restore-guard.ts';

const BACKUP = 77;

afterEach(() => void vi.restoreAllMocks());

function createGuard(backupId: number, lastIndex: number, peerBackupIds: number[]) {
  const greetingOf = (id: number) => ({ clusterId: 0, backupId: peerBackupIds[id - 2] ?? NO_BACKUP });
  const options = { members: [1, 2, 3].map((id) => ({ id })), self: { id: 1 }, logger: { warn() {} } };
  const host = { options, admission: { greetingOf }, status: () => ({ lastIndex }), onStopped: vi.fn() };
  const guard = new RestoreGuard(host as never, backupId);
  return { guard, host, admits: () => guard.admits(greetingOf(2)) };
}

test('a directory that names a backup but has no entry is an interrupted restore', () => {
  expect(createGuard(BACKUP, 0, []).guard.findInterruptedRestore()).toMatchObject({ code: 'DataDiffers' });
  expect(createGuard(BACKUP, 1, []).guard.findInterruptedRestore()).toBeNull();
});

test.each([
  ['a restored', BACKUP, NO_BACKUP],
  ['an empty', NO_BACKUP, BACKUP],
])('%s member waits until half of the members are restored', (_, ownBackupId, peerBackupId) => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const peerBackupIds = [peerBackupId, NO_BACKUP];
  const { admits } = createGuard(ownBackupId, Number(ownBackupId === BACKUP), peerBackupIds);
  expect([admits(), admits(), warn.mock.calls.length]).toEqual([false, false, 1]);
  peerBackupIds[1] = BACKUP;
  expect(admits()).toBe(true);
});

test('a member stops once if the others were restored from another backup', async () => {
  const { admits, host } = createGuard(BACKUP, 1, [BACKUP + 1, BACKUP + 1]);
  expect([admits(), admits()]).toEqual([false, false]);
  await expect.poll(() => host.onStopped.mock.calls).toMatchObject([[{ code: 'DataDiffers' }]]);
});

test('a member does not start after an interrupted restore', async () => {
  const error = createGuard(BACKUP, 0, []).guard.findInterruptedRestore();
  vi.spyOn(RestoreGuard.prototype, 'findInterruptedRestore').mockReturnValue(error);
  await expect(startMember({ name: 'm1', members: [{ name: 'm1', id: 1 }] })).rejects.toMatchObject({
    code: 'DataDiffers',
  });
});
