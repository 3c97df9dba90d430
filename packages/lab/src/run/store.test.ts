import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { createTestRun } from '../engine/session.test-support.ts';
import { linksIsolating } from '../ring/river.ts';
import { parseAddress } from './address.ts';
import { DEFAULT_OPENING } from './opening.ts';
import type { Scene } from './scene.ts';
import { DEFAULT_SETUP, type Setup } from './setup.ts';
import type { RunStore } from './store.ts';
import { traceToSetup } from './trace-link.ts';

const FAULT_FREE_SETUP = { protocol: 'raft', members: 5, seed: 1, course: 'calm' } as const;

async function openRun(setup: Setup = DEFAULT_SETUP) {
  const { run, settle } = createTestRun();
  run.begin(setup);
  await settle();
  return { run, settle };
}

function currentScene(run: RunStore): Scene {
  if (run.scene.value === null) expect.fail(run.notice.value || 'nothing is shown');
  return run.scene.value;
}

/** Plays until the predicate holds, or fails after a minute of playback. */
async function playUntil(
  run: RunStore,
  settle: () => Promise<void>,
  predicate: (scene: Scene) => boolean,
): Promise<Scene> {
  run.play();
  for (let frames = 0; frames < 60 * 60; frames++) {
    const scene = currentScene(run);
    if (predicate(scene)) return scene;
    run.tick(1 / 60);
    await settle();
  }
  return expect.fail(`the predicate did not hold within a minute: ${run.address('cluster')}`);
}

const getLeaderId = ({ members }: Scene): number => members.find(({ hasQuorum }) => hasQuorum)?.id ?? 0;

describe('the default run', () => {
  test('opens at an election with a single pre-candidate', async () => {
    const { run } = await openRun();
    const { members } = currentScene(run);
    expect(run.isPlaying.value).toBe(true);
    expect(members.map(({ role }) => role)).toEqual(['follower', 'precandidate', 'follower', 'follower', 'follower']);
  });

  test('has a precomputed starting point that matches the result of findOpening', async () => {
    const { run, settle } = createTestRun();
    run.open({ setup: DEFAULT_SETUP, changes: [], first: null }, null, '');
    await settle();
    expect(run.changes.value.map(({ atUs }) => atUs)).toEqual([DEFAULT_OPENING.restartUs, DEFAULT_OPENING.restartUs]);
    expect(run.atUs.value).toBe(DEFAULT_OPENING.atUs);
  });

  test('shows an election, a majority and a new leader within a minute', async () => {
    const { run, settle } = await openRun();
    const firstLeader = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    run.stop(firstLeader);
    await settle();
    expect(currentScene(run).members[firstLeader - 1]?.up).toBe(false);
    await playUntil(run, settle, (scene) => ![0, firstLeader].includes(getLeaderId(scene)));
  });
});

describe('changes by the user', () => {
  test('a write is shown as pending, then as committed', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const member = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    run.change({ type: 'write', member, value: 1 });
    const firstEntry = ({ members }: Scene) => members[member - 1]?.log[0];
    const pendingScene = await playUntil(run, settle, (scene) => firstEntry(scene) !== undefined);
    expect(firstEntry(pendingScene)).toMatchObject({ text: 'x=1', isSaved: false });
    await playUntil(run, settle, (scene) => firstEntry(scene)?.isSaved === true);
  });

  test('a partitioned leader loses its quorum, and steps down after healing', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const member = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    const others = [1, 2, 3, 4, 5].filter((id) => id !== member);
    run.cut(
      others.flatMap(
        (other) =>
          [
            [member, other],
            [other, member],
          ] as const,
      ),
    );
    await settle();
    expect(currentScene(run).members[member - 1]).toMatchObject({
      role: 'leader',
      hasQuorum: false,
      reaches: [member],
    });
    const newLeader = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    run.cut([]);
    await playUntil(run, settle, ({ members }) => members[member - 1]?.leader === newLeader);
  });

  test('a dropped message is shown as lost, and a delivered one disappears', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const { flights } = await playUntil(run, settle, (scene) => scene.flights.length > 2);
    const [dropped, delivered] = flights;
    if (dropped === undefined || delivered === undefined) expect.fail('nothing is in flight');
    for (const { from, to, arrivesUs } of [dropped]) {
      run.change({ type: 'message', from, to, dueUs: arrivesUs[0] ?? 0, arrivesUs: [] });
    }
    const { from, to, arrivesUs } = delivered;
    const atUs = Math.round(run.atUs.value);
    run.change({ type: 'message', from, to, dueUs: arrivesUs[0] ?? 0, arrivesUs: [atUs + 1] });
    await settle();
    run.seek(atUs + 2);
    const laterFlights = currentScene(run).flights;
    expect(laterFlights.find(({ id }) => id === dropped.id)?.isLost).toBe(true);
    expect(laterFlights.some(({ id }) => id === delivered.id)).toBe(false);
  });
});

describe('time', () => {
  test('seeking back restores the same scene', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    run.pause();
    const initialScene = currentScene(run);
    run.seek(initialScene.atUs + 300_000);
    await settle();
    expect(currentScene(run)).not.toEqual(initialScene);
    run.seek(initialScene.atUs);
    expect(currentScene(run)).toEqual(initialScene);
  });

  test('a fork keeps the original run, and reports where the two diverge', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0);
    run.fork();
    await settle();
    expect(run.divergedUs.value).toBeNull();
    const atUs = run.atUs.value;
    run.stop(getLeaderId(currentScene(run)));
    run.seek(atUs);
    await settle();
    expect(run.divergedUs.value).toBeGreaterThanOrEqual(atUs);
    expect(run.original?.members.flat().every(({ up, atUs: changedUs }) => up || changedUs < atUs)).toBe(true);
  });
});

test('a change at an earlier playback position forks the run, and preserves the original', async () => {
  const { run, settle } = await openRun(FAULT_FREE_SETUP);
  const beganUs = run.atUs.value;
  run.stop(1);
  await settle();
  expect(run.original).toBeNull();
  run.seek(beganUs + 100_000);
  run.seek(beganUs + 50_000);
  run.stop(2);
  await settle();
  expect(run.forkUs.value).toBe(beganUs + 50_000);
  expect(run.original?.members[2]?.at(-1)?.up).toBe(true);
  expect(run.recording?.members[2]?.at(-1)?.up).toBe(false);
});

describe('a shareable link', () => {
  test('restores the scene and playback position of a run that was changed and forked', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const member = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    run.change({ type: 'write', member, value: 1 });
    await settle();
    // A change in the past forks the run, so the link contains both the original and the fork.
    run.seek(run.atUs.value + 100_000);
    run.stop(member);
    run.seek(run.atUs.value - 50_000);
    run.cut([[member, (member % 5) + 1]]);
    await settle();
    run.pause();
    const address = run.address('cluster');
    const other = createTestRun();
    const { plan, atUs, runHash } = parseAddress(address);
    other.run.open(plan, atUs, runHash);
    await other.settle();
    expect(other.run.notice.value).toBe('');
    expect(currentScene(other.run)).toEqual(currentScene(run));
    expect(other.run.address('cluster')).toBe(address);
    expect(other.run.divergedUs.value).toBe(run.divergedUs.value);
    expect(other.run.original?.moments.slice(0, 12)).toEqual(run.original?.moments.slice(0, 12));
  });

  test('shows a warning if the hash of the run no longer matches', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const { plan, atUs } = parseAddress(run.address('cluster'));
    run.open(plan, atUs, 'other');
    await settle();
    expect(run.notice.value).toMatch(/^The engine has changed since this link was made/);
  });
});

test('the injected bug s1-half-elects violates Election Safety during a partition', async () => {
  const { run, settle } = await openRun({ ...FAULT_FREE_SETUP, members: 4, seed: 63, bug: 's1-half-elects' });
  run.cut(linksIsolating([1, 2], 4));
  await settle();
  while (run.recording?.ending === null && run.recording.endUs < 5e6) {
    run.seek(run.recording.endUs);
    await settle();
  }
  expect(run.recording?.ending?.violation?.rule).toBe('Election Safety');
});

test('when runs are opened in quick succession, the last one is shown', async () => {
  const { run, settle } = createTestRun();
  for (const seed of [1, 2, 3]) run.begin({ ...FAULT_FREE_SETUP, seed });
  await settle();
  const { run: expectedRun } = await openRun({ ...FAULT_FREE_SETUP, seed: 3 });
  expect(run.address('cluster')).toBe(expectedRun.address('cluster'));
});

test('a run that cannot be opened falls back to the default run, with a notice', async () => {
  const { run } = await openRun({ ...FAULT_FREE_SETUP, bug: 'unheard-of' });
  expect(run.notice.value).toMatch(/^The page cannot inject the bug "unheard-of"/);
  expect(currentScene(run).members).toHaveLength(5);
});

test('a link that names a nonexistent replica falls back to the default run', async () => {
  const { run, settle } = createTestRun();
  const setup = { protocol: 'raft', members: 3, seed: 4, course: 'hunt' } as const;
  run.open({ setup, changes: [{ atUs: 100, change: { type: 'stop', member: 9 } }], first: null }, 200, '');
  await settle();
  expect(run.notice.value).not.toBe('');
  expect(currentScene(run).members).toHaveLength(5);
});

test('a trace is replayed, and is embedded in the link', async () => {
  const text = readFileSync('test/traces/a-peer-that-started-anew.trace.json', 'utf8');
  const setup = await traceToSetup(text, null);
  const { run } = await openRun(setup);
  expect(run.notice.value).toBe('');
  expect(run.recording?.size).toBe(JSON.parse(text).members);
  expect(run.atUs.value).toBe(run.recording?.endUs);
  expect(parseAddress(run.address('runs')).plan.setup).toEqual(setup);
});

test.each(['raft', 'paxos', 'pbft', 'registers'] as const)(
  'records a whole %s run with the random faults that `polder hunt` injects',
  async (protocol) => {
    const { run, settle } = createTestRun();
    run.begin({ protocol, members: 3, seed: 4, course: 'hunt' });
    await settle();
    while (run.recording?.ending === null) {
      run.seek(run.recording.endUs);
      await settle();
    }
    expect(run.recording?.ending).toEqual({ violation: null });
    expect(run.recording?.history.length).toBeGreaterThan(20);
    expect(run.recording?.faults.length).toBeGreaterThan(5);
  },
);
