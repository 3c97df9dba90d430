import { readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, type MemberPlacement, startClusterOf, track } from '@polder/test-support/in-process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { afterEach, expect, it } from 'vitest';
import { startReplicated } from '../../index.ts';

class Counter {
  count = 0;
  apply(amount: number): number {
    this.count += amount;
    return this.count;
  }
  view(): number {
    return this.count;
  }
  snapshot(): number {
    return this.count;
  }
  restore(count: number): void {
    this.count = count;
  }
}

afterEach(closeMembers);

it('a member replaces its damaged snapshot with the leader’s, and counts the repair in metrics', async () => {
  const directory = temporaryDirectory();
  const placements = new Map<string, MemberPlacement>();
  const start = (placement: MemberPlacement) => {
    placements.set(placement.name, placement);
    return startReplicated({ ...placement, stateMachine: () => new Counter() });
  };
  const {
    members,
    followers: [damagedMember],
  } = await startClusterOf(start, (member) => member.propose(1), { directory });
  await damagedMember.propose(1);
  await damagedMember.snapshot();
  await damagedMember.close();
  const dataDirectory = join(directory, damagedMember.name);
  for (const file of readdirSync(dataDirectory))
    if (file.startsWith('snapshot-')) truncateSync(join(dataDirectory, file), 30);

  const restarted = await track(start(placements.get(damagedMember.name) ?? expect.fail('unknown member')));
  await waitFor('the repair', () => !restarted.health().isRepairing);
  expect(await restarted.propose(1)).toBe(5);
  expect(readdirSync(dataDirectory)).toContain('damaged-snapshot');
  expect(restarted.metrics()).toContain('polder_store_repairs_total 1');
  await waitFor('the sender’s metric', () =>
    members.some((each) => each !== damagedMember && each.metrics().includes('polder_snapshots_sent_total 1')),
  );
});
