/** Tests the metrics, health reports, logging, backpressure and snapshots of a replicated state machine. */
import { readdirSync } from 'node:fs';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it, onTestFinished } from 'vitest';
import { LocalNetwork } from '../../host/local-network.ts';
import { type ReplicatedOptions, startReplicated } from './replicated.ts';

/** Starts a state machine that sums the lengths of its commands. */
async function startLengthCounter(options: Partial<ReplicatedOptions<string, number, number, number>> = {}) {
  let total = 0;
  const stateMachine = () => ({
    apply: (text: string) => {
      total += text.length;
      return total;
    },
    snapshot: () => total,
    restore: (state: number) => {
      total = state;
    },
    view: () => total,
  });
  const member = await startReplicated<string, number, number, number>({ ...options, stateMachine } as never);
  onTestFinished(() => member.close());
  return member;
}

it('a member exposes metrics without a client port', async () => {
  const member = await startLengthCounter();
  await member.propose('text');
  const metrics = member.metrics();
  expect(metrics).toMatch(/^polder_has_leader 1$/m);
  expect(metrics).toMatch(new RegExp(`^polder_applied_index ${member.status().appliedIndex}$`, 'm'));
  expect(metrics).toMatch(/^polder_request_seconds_count\{kind="proposal"\} 1$/m);
});

it.each(['raft', 'paxos'] as const)(
  'a %s leader reports each peer’s lag, and an isolated member reports its staleness',
  async (consensus) => {
    const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
    const clusterOptions = {
      members,
      consensus,
      network: new LocalNetwork(),
      timing: { electionTimeoutUs: 500_000, heartbeatUs: 50_000 },
    };
    const replicas = await Promise.all(members.map(({ name }) => startLengthCounter({ ...clusterOptions, name })));
    await replicas[0]?.propose('text');
    const leader = replicas.find((member) => member.status().role === 'leader') as (typeof replicas)[0];
    const [stoppedFollower, otherFollower] = replicas.filter((member) => member !== leader) as [
      typeof leader,
      typeof leader,
    ];
    const lags = () => Object.fromEntries(leader.health().peers.map(({ name, lagEntries }) => [name, lagEntries]));
    await expect.poll(lags).toEqual({ [stoppedFollower.name]: 0, [otherFollower.name]: 0 });
    await stoppedFollower.close();
    for (let count = 0; count < 3; count++) await leader.propose('text');
    expect(lags()).toEqual({ [stoppedFollower.name]: 3, [otherFollower.name]: 0 });
    expect(leader.metrics()).toContain(`polder_peer_lag_entries{peer="${stoppedFollower.name}"} 3`);
    expect(otherFollower.health()).toMatchObject({ hasLeader: true, peers: [], localReadAgeMs: null });

    await expect.poll(() => otherFollower.metrics()).toMatch(/^polder_local_read_age_seconds /m);
    await leader.close({ graceful: false });
    const isolatedAtMs = performance.now();
    await expect.poll(() => otherFollower.health().hasLeader).toBe(false);
    const isolatedForMs = performance.now() - isolatedAtMs;
    expect(otherFollower.health().localReadAgeMs).toBeGreaterThan(isolatedForMs);
  },
);

it('a member writes log messages to the stream given as `logTo`', async () => {
  const lines: string[] = [];
  const member = await startLengthCounter({ logTo: { write: (line: string) => lines.push(line) } });
  await member.close();
  expect(lines.map((line) => (JSON.parse(line) as { msg: string }).msg)).toContain('stopped');
});

it('when the proposal queue is full, commands are rejected unless they set waitForCapacity', async () => {
  const member = await startLengthCounter();
  const proposeBurst = (options = {}) =>
    Promise.allSettled(Array.from({ length: 90 }, () => member.propose('x'.repeat(1_000_000), options)));
  const rejected = (await proposeBurst()).filter(({ status }) => status === 'rejected');
  // On a busy machine, commands that were accepted may also time out.
  expect(rejected).toContainEqual({
    status: 'rejected',
    reason: expect.objectContaining({ code: 'TooManyRequests', outcome: 'notApplied' }),
  });
  const outcomes = (await proposeBurst({ waitForCapacity: true, timeoutMs: 120_000 })).map((each) =>
    each.status === 'rejected' ? each.reason.code : 'done',
  );
  expect(outcomes).toContain('done');
  expect(outcomes).not.toContain('TooManyRequests');
});

it('a member serves 65,536 concurrent linearizable reads, and rejects further ones', async () => {
  const member = await startLengthCounter();
  await member.propose('text');
  const reads = await Promise.allSettled(Array.from({ length: 65_537 }, () => member.read(() => 0)));
  expect(reads.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { code: 'TooManyRequests', outcome: 'notApplied' } },
  ]);
  expect(await member.read(() => 1)).toBe(1);
});

it('snapshots are taken at the configured interval', async () => {
  const dataDirectory = temporaryDirectory();
  const member = await startLengthCounter({ dataDirectory, snapshots: { everyEntries: 10 } });
  for (let count = 0; count < 12; count++) await member.propose('text');
  await expect.poll(() => readdirSync(dataDirectory).some((name) => /^snapshot-\d+$/.test(name))).toBe(true);
  await expect.poll(() => member.health().snapshotIndex).toBeGreaterThanOrEqual(10);
  const { logBytes, snapshotBytes, snapshotAtMs } = member.health();
  expect(Math.min(logBytes, snapshotBytes, snapshotAtMs ?? 0)).toBeGreaterThan(0);
});

it('a snapshot is taken on demand, and the log before it is compacted', async () => {
  const dataDirectory = temporaryDirectory();
  const member = await startLengthCounter({ dataDirectory, snapshots: { keepEntries: 0 } });
  for (let round = 0; round < 2; round++) {
    await member.propose('text');
    const { appliedIndex: index } = member.status();
    await Promise.all([member.snapshot(), member.snapshot()]);
    const { snapshotIndex, logEntries } = member.health();
    expect(snapshotIndex).toBeGreaterThanOrEqual(index);
    expect(readdirSync(dataDirectory)).toContain(`snapshot-${String(snapshotIndex).padStart(16, '0')}`);
    expect(logEntries).toBe(member.status().lastIndex - snapshotIndex);
  }
});
