import { utf8 } from '@polder/core/internal';
import { afterEach, expect, test } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { PeriodicChecks } from '../../base/periodic-checks.ts';
import { memberId64 } from '../../host/membership/cluster-members.ts';
import { type AlarmHost, AlarmTracker } from './alarm-tracker.ts';

type OnFrame = (from: number, directory: number, frame: Uint8Array) => void;

const runningMembers = new Map<number, { onFrame: OnFrame; close: () => Promise<void> }>();
let memberIds = [1, 2, 3];

afterEach(async () => {
  for (const id of [...runningMembers.keys()]) await stop(id);
  memberIds = [1, 2, 3];
});

function start(id: number, { isDamaged = false, consensus = 'raft' } = {}): AlarmTracker {
  const member = { onFrame: (() => undefined) as OnFrame, close: async (): Promise<void> => undefined };
  const host = {
    options: { cluster: 'test', self: { id }, consensus },
    checks: new PeriodicChecks(SYSTEM_CLOCK),
    links: {
      reachable: () => [...runningMembers.keys()].filter((other) => other !== id),
      openChannel: (_: number, onFrame: OnFrame) => {
        member.onFrame = onFrame;
        return { send: (to: number, frame: Uint8Array) => runningMembers.get(to)?.onFrame(id, 0, frame) };
      },
    },
    onClose: (close: () => Promise<void>) => void (member.close = close),
    clusterMembers: {
      byId: (other: number) => memberIds.find((each) => each === other),
      get members() {
        return memberIds.map((each) => ({ id: each }));
      },
    },
  };
  runningMembers.set(id, member);
  return new AlarmTracker(host as unknown as AlarmHost, { lacksRoom: () => false, isDamaged: () => isDamaged });
}

async function stop(id: number): Promise<void> {
  await runningMembers.get(id)?.close();
  runningMembers.delete(id);
}

test('the corruption alarm of a stopped member does not block writes, and clears after the repair (I7)', async () => {
  const { corruption } = start(1);
  expect(start(3, { isDamaged: true }).corruption.reason).toContain('damaged');
  await stop(3);
  expect([corruption.list(), corruption.stopsWrites, corruption.reason]).toEqual([
    [memberId64('test', 3)],
    false,
    null,
  ]);
  start(3);
  await expect.poll(() => corruption.list()).toEqual([]);
});

test('the alarm of a damaged member clears when the member is replaced (I7)', async () => {
  const { corruption } = start(1);
  start(3, { isDamaged: true });
  await expect.poll(() => corruption.list()).toHaveLength(1);
  memberIds = [1, 2, 4];
  expect(corruption.list()).toEqual([]);
});

test('an alarm reaches a member that was down; a peer on an older release cannot disarm it (I6)', async () => {
  const { corruption } = start(1);
  corruption.raise(0n);
  runningMembers.get(1)?.onFrame(3, 0, utf8(JSON.stringify({ version: Date.now() + 1_000, ids: [] })));
  const lateMember = start(2);
  await expect.poll(() => lateMember.corruption.stopsWrites).toBe(true);
  expect([lateMember.isNoSpaceRaised, lateMember.corruption.disarm(0n), corruption.stopsWrites]).toEqual([
    false,
    true,
    false,
  ]);
});

test('with PBFT, no member can stop the others by declaring the cluster corrupt (I6)', () => {
  const honest = start(1, { consensus: 'pbft' });
  start(2, { consensus: 'pbft' }).corruption.raise(0n);
  expect(honest.corruption.stopsWrites).toBe(false);
});
