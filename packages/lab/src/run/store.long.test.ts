import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { createTestRun } from '../../test/engine/session.ts';
import { linksIsolating } from '../ring/partition.ts';
import { parseAddress } from './address.ts';
import { DEFAULT_PLAYBACK_START } from './playback-start.ts';
import type { Scene } from './scene.ts';
import { DEFAULT_SETUP, type Setup } from './setup.ts';
import type { RunStore } from './store.ts';
import { traceToSetup } from './trace-link.ts';

const FAULT_FREE_SETUP = { protocol: 'raft', members: 5, seed: 1, faultSource: 'none' } as const;

async function openRun(setup: Setup = DEFAULT_SETUP) {
  const { run, settle } = createTestRun();
  run.openNewRun(setup);
  await settle();
  return { run, settle };
}

function currentScene(run: RunStore): Scene {
  if (run.scene.value === null) expect.fail(run.errorMessage.value || 'nothing is shown');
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
  return expect.fail(`the predicate did not hold within a minute: ${run.toUrlFragment('cluster')}`);
}

const getLeaderId = ({ members }: Scene): number => members.find(({ hasQuorum }) => hasQuorum)?.id ?? 0;

describe('the default run', () => {
  test('opens at an election with a single pre-candidate', async () => {
    const { run } = await openRun();
    const { members } = currentScene(run);
    expect(run.isPlaying.value).toBe(true);
    expect(members.map(({ role }) => role)).toEqual(['follower', 'precandidate', 'follower', 'follower', 'follower']);
  });

  test.each(['raft', 'paxos', 'pbft', 'registers'] as const)('starts under %s', async (protocol) => {
    const { run } = await openRun({ ...DEFAULT_SETUP, protocol, seed: 1 });
    expect(currentScene(run).members).toHaveLength(5);
  });

  test('has a precomputed starting point that matches the result of findPlaybackStart', async () => {
    const { run, settle } = createTestRun();
    run.open({ setup: DEFAULT_SETUP, changes: [], original: null }, null, '');
    await settle();
    expect(run.changes.value.map(({ atUs }) => atUs)).toEqual([
      DEFAULT_PLAYBACK_START.restartUs,
      DEFAULT_PLAYBACK_START.restartUs,
    ]);
    expect(run.atUs.value).toBe(DEFAULT_PLAYBACK_START.atUs);
  });

  test('elects a leader, and a new one after that leader stops, each within a minute of playback', async () => {
    const { run, settle } = await openRun();
    const firstLeader = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    run.stop(firstLeader);
    await settle();
    expect(currentScene(run).members[firstLeader - 1]?.up).toBe(false);
    await playUntil(run, settle, (scene) => ![0, firstLeader].includes(getLeaderId(scene)));
  });
});

describe('changes by the user', () => {
  test('a link that is copied before the engine has simulated a change opens without a warning', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    run.stop(getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0)));
    run.seek(run.atUs.value + 100_000);
    const { plan, atUs, runHash } = parseAddress(run.toUrlFragment('cluster'));
    const other = createTestRun();
    other.run.open(plan, atUs, runHash);
    await other.settle();
    expect(other.run.errorMessage.value).toBe('');
  });

  test('a write is shown as pending, then as committed', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const member = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    run.applyChange({ type: 'write', member, value: 1 });
    const firstEntry = ({ members }: Scene) => members[member - 1]?.log[0];
    const pendingScene = await playUntil(run, settle, (scene) => firstEntry(scene) !== undefined);
    expect(firstEntry(pendingScene)).toMatchObject({ text: 'x=1', isCommitted: false });
    await playUntil(run, settle, (scene) => firstEntry(scene)?.isCommitted === true);
  });

  test('a partitioned leader loses its quorum, and steps down after healing', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const member = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    const others = [1, 2, 3, 4, 5].filter((id) => id !== member);
    run.setCutLinks(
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
      reachableIds: [member],
    });
    const newLeader = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    run.setCutLinks([]);
    await playUntil(run, settle, ({ members }) => members[member - 1]?.leader === newLeader);
  });

  test('a dropped message is shown as lost, and a delivered one disappears', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const { messagesInFlight } = await playUntil(run, settle, (scene) => scene.messagesInFlight.length > 2);
    const [dropped, delivered] = messagesInFlight;
    if (dropped === undefined || delivered === undefined) expect.fail('nothing is in flight');
    for (const { from, to, arrivesUs } of [dropped]) {
      run.applyChange({ type: 'message', from, to, dueUs: arrivesUs[0] ?? 0, arrivesUs: [] });
    }
    const { from, to, arrivesUs } = delivered;
    const atUs = Math.round(run.atUs.value);
    run.applyChange({ type: 'message', from, to, dueUs: arrivesUs[0] ?? 0, arrivesUs: [atUs + 1] });
    await settle();
    run.seek(atUs + 2);
    const laterMessages = currentScene(run).messagesInFlight;
    expect(laterMessages.find(({ id }) => id === dropped.id)?.isLost).toBe(true);
    expect(laterMessages.some(({ id }) => id === delivered.id)).toBe(false);
  });
});

describe('seeking and forking', () => {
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
    expect(run.divergedAtUs.value).toBeNull();
    const atUs = run.atUs.value;
    run.stop(getLeaderId(currentScene(run)));
    run.seek(atUs);
    await settle();
    expect(run.divergedAtUs.value).toBeGreaterThanOrEqual(atUs);
    expect(run.original?.members.flat().every(({ up, atUs: changedUs }) => up || changedUs < atUs)).toBe(true);
  });
});

test('a change at an earlier playback position forks the run, and preserves the original', async () => {
  const { run, settle } = await openRun(FAULT_FREE_SETUP);
  const startUs = run.atUs.value;
  run.stop(1);
  await settle();
  expect(run.original).toBeNull();
  run.seek(startUs + 100_000);
  run.seek(startUs + 50_000);
  run.stop(2);
  await settle();
  expect(run.forkUs.value).toBe(startUs + 50_000);
  expect(run.original?.members[2]?.at(-1)?.up).toBe(true);
  expect(run.recording?.members[2]?.at(-1)?.up).toBe(false);
});

describe('a shareable link', () => {
  test('restores the scene and playback position of a run that was changed and forked', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const member = getLeaderId(await playUntil(run, settle, (scene) => getLeaderId(scene) !== 0));
    run.applyChange({ type: 'write', member, value: 1 });
    await settle();
    // A change in the past forks the run, so the link contains both the original and the fork.
    run.seek(run.atUs.value + 100_000);
    run.stop(member);
    run.seek(run.atUs.value - 50_000);
    run.setCutLinks([[member, (member % 5) + 1]]);
    await settle();
    run.pause();
    const address = run.toUrlFragment('cluster');
    const other = createTestRun();
    const { plan, atUs, runHash } = parseAddress(address);
    other.run.open(plan, atUs, runHash);
    await other.settle();
    expect(other.run.errorMessage.value).toBe('');
    expect(currentScene(other.run)).toEqual(currentScene(run));
    expect(other.run.toUrlFragment('cluster')).toBe(address);
    expect(other.run.divergedAtUs.value).toBe(run.divergedAtUs.value);
    expect(other.run.original?.markers.slice(0, 12)).toEqual(run.original?.markers.slice(0, 12));
  });

  test('shows a warning if the hash of the run no longer matches', async () => {
    const { run, settle } = await openRun(FAULT_FREE_SETUP);
    const { plan, atUs } = parseAddress(run.toUrlFragment('cluster'));
    run.open(plan, atUs, 'other');
    await settle();
    expect(run.errorMessage.value).toMatch(/^The engine has changed since this link was made/);
  });
});

test('the injected bug s1-half-elects violates Election Safety during a partition', async () => {
  const { run, settle } = await openRun({ ...FAULT_FREE_SETUP, members: 4, seed: 63, bug: 's1-half-elects' });
  run.setCutLinks(linksIsolating([1, 2], 4));
  await settle();
  while (run.recording?.endReason === null && run.recording.endUs < 5e6) {
    run.seek(run.recording.endUs);
    await settle();
  }
  expect(run.recording?.endReason?.violation?.rule).toBe('Election Safety');
});

test('when runs are opened in quick succession, the last one is shown', async () => {
  const { run, settle } = createTestRun();
  for (const seed of [1, 2, 3]) run.openNewRun({ ...FAULT_FREE_SETUP, seed });
  await settle();
  const { run: expectedRun } = await openRun({ ...FAULT_FREE_SETUP, seed: 3 });
  expect(run.toUrlFragment('cluster')).toBe(expectedRun.toUrlFragment('cluster'));
});

test('a run that cannot be opened falls back to the default run, with a notice', async () => {
  const { run } = await openRun({ ...FAULT_FREE_SETUP, bug: 'unheard-of' });
  expect(run.errorMessage.value).toMatch(/^The page cannot inject the bug "unheard-of"/);
  expect(currentScene(run).members).toHaveLength(5);
});

test('a link that names a nonexistent replica falls back to the default run', async () => {
  const { run, settle } = createTestRun();
  const setup = { protocol: 'raft', members: 3, seed: 4, faultSource: 'hunt' } as const;
  run.open({ setup, changes: [{ atUs: 100, change: { type: 'stop', member: 9 } }], original: null }, 200, '');
  await settle();
  expect(run.errorMessage.value).not.toBe('');
  expect(currentScene(run).members).toHaveLength(5);
});

test('a trace is replayed, and is embedded in the link', async () => {
  const text = readFileSync('test/traces/a-peer-that-started-anew.trace.json', 'utf8');
  const setup = await traceToSetup(text, null);
  const { run } = await openRun(setup);
  expect(run.errorMessage.value).toBe('');
  expect(run.recording?.memberCount).toBe(JSON.parse(text).members);
  expect(run.atUs.value).toBe(run.recording?.endUs);
  expect(parseAddress(run.toUrlFragment('runs')).plan.setup).toEqual(setup);
});

test.each(['raft', 'paxos', 'pbft', 'registers'] as const)(
  'records a whole %s run with the random faults that `polder hunt` injects',
  async (protocol) => {
    const { run, settle } = createTestRun();
    run.openNewRun({ protocol, members: 3, seed: 4, faultSource: 'hunt' });
    await settle();
    while (run.recording?.endReason === null) {
      run.seek(run.recording.endUs);
      await settle();
    }
    expect(run.recording?.endReason).toEqual({ violation: null });
    expect(run.recording?.history.length).toBeGreaterThan(20);
    expect(run.recording?.faults.length).toBeGreaterThan(5);
  },
);
