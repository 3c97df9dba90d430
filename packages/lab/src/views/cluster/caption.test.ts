import { describe, expect, test } from 'vitest';
import { createTestRun } from '../../../test/engine/session.ts';
import { computeLayout } from '../../ring/layout.ts';
import { toPlainText as text } from '../../ring/names.tsx';
import { getPartitionBoundary, linksIsolating } from '../../ring/partition.ts';
import { sideLabelShapes } from '../../ring/sides.ts';
import { parseAddress } from '../../run/address.ts';
import { DARE_SETUP } from '../../run/dare.ts';
import { enterView } from '../../run/enter-view.ts';
import { findLeader, type Scene } from '../../run/scene.ts';
import { DEFAULT_SETUP } from '../../run/setup.ts';
import type { RunStore } from '../../run/store.ts';
import { findNextValue, listActions } from './actions.ts';
import { buildCaption, buildNarration, withPendingWrites } from './caption.ts';

async function collectCaptions(
  userAction: (run: RunStore, scene: Scene) => void,
  setup = DEFAULT_SETUP,
): Promise<string[]> {
  const { run, settle } = createTestRun();
  run.openNewRun(setup);
  await settle();
  const captions: string[] = [];
  let hasActed = false;
  for (let frame = 0; frame < 60 * 18; frame++) {
    const scene = run.scene.value;
    if (scene === null) expect.fail('nothing is shown');
    const { headline } = buildCaption(scene, run.recording ?? expect.fail('there is no recording'));
    if (captions.at(-1) !== text(headline)) captions.push(text(headline));
    if (!hasActed && scene.members.some(({ hasQuorum }) => hasQuorum) && scene.messagesInFlight.length === 0) {
      userAction(run, scene);
      hasActed = true;
    }
    run.tick(1 / 60);
    await settle();
  }
  return captions;
}

describe('the caption', () => {
  test('describes an election, a stopped leader and the next election', async () => {
    const captions = await collectCaptions((run) => run.stop(2));
    expect(captions.slice(0, 5)).toEqual([
      'Nobody leads. B has lost patience, and asks who would vote for it.',
      'Nobody leads. B asks the others for their vote.',
      'B has the votes of a majority. Now it leads.',
      'B leads. Its messages keep the others patient.',
      'B has stopped. The others wait to hear from a leader.',
    ]);
    expect(captions.slice(-2)).toEqual([
      expect.stringMatching(/^[ACDE] has the votes of a majority\. Now it leads\.$/),
      expect.stringMatching(/^[ACDE] leads\. Its messages keep the others patient\.$/),
    ]);
  });

  test('uses the word "promises" instead of "votes" for Paxos', async () => {
    const captions = (await collectCaptions(() => {}, { ...DEFAULT_SETUP, protocol: 'paxos' })).join(' ');
    expect(captions).toMatch(/has the promises of a majority/);
    expect(captions).not.toMatch(/vote/);
  });

  test('says that seven PBFT replicas need a quorum of five', async () => {
    const { run, settle } = createTestRun();
    const changes = [5, 6, 7].map((member) => ({ atUs: 50_000, change: { type: 'stop', member } as const }));
    run.open({ setup: { ...DEFAULT_SETUP, protocol: 'pbft', members: 7 }, changes, original: null }, 60_000, '');
    await settle();
    const scene = run.scene.value ?? expect.fail('nothing is shown');
    expect(text(buildCaption(scene, run.recording ?? expect.fail('there is no recording')).detail)).toBe(
      'Four of seven are too few. Some may lie, so it takes five to save anything.',
    );
    expect(scene.members.filter(({ hasQuorum }) => hasQuorum)).toEqual([]);
  });

  test('describes how a write is saved', async () => {
    const captions = await collectCaptions((run) => run.applyChange({ type: 'write', member: 2, value: 1 }));
    expect(captions.slice(-2)).toEqual(['B copies x = 1 to the others.', 'x = 1 is saved. B leads.']);
  });

  test('says that a partitioned leader only thinks it leads', async () => {
    const captions = await collectCaptions((run) => run.setCutLinks(linksIsolating([1, 2], 5)));
    expect(captions).toContain('The network is cut. B still thinks it leads, but only A can hear it.');
  });
});

/** Opens the default run, and returns it with helpers for playing it and reading its caption. */
async function openDefaultRun() {
  const { run, settle } = createTestRun();
  run.openNewRun(DEFAULT_SETUP);
  await settle();
  const currentScene = (): Scene =>
    withPendingWrites(run.scene.value ?? expect.fail('nothing is shown'), run.recording);
  const captionText = (): string => {
    const { headline, detail } = buildCaption(currentScene(), run.recording ?? expect.fail('there is no recording'));
    return text([...headline, ' ', ...detail]);
  };
  /** Plays until the caption matches, and returns the playback time in seconds. */
  const playUntil = async (pattern: RegExp): Promise<number> => {
    let frames = 0;
    for (; !pattern.test(captionText()); frames++) {
      if (frames > 1_200) expect.fail(`the caption never matches ${pattern}; it is "${captionText()}"`);
      run.tick(1 / 20);
      await settle();
    }
    return frames / 20;
  };
  return { run, settle, scene: currentScene, captionText, playUntil };
}

test('playback pauses while the user reads who has won the election', async () => {
  const { run, playUntil } = await openDefaultRun();
  run.setNarrator(buildNarration);
  await playUntil(/^B has the votes/);
  const electedAtUs = run.atUs.value;
  for (let frame = 0; frame < 30; frame++) run.tick(1 / 20);
  expect(run.atUs.value).toBe(electedAtUs);
  await playUntil(/^B leads/);
});

test('captions follow a partition: majority writes commit, and minority writes wait for healing', async () => {
  const { run, settle, scene, captionText, playUntil } = await openDefaultRun();
  const press = async (key: string): Promise<void> => {
    const action = listActions(scene(), findNextValue(run.changes.value)).find(({ shortcut }) => shortcut === key);
    run.applyChange(action?.change ?? expect.fail(`no button has the key ${key}`));
    await settle();
  };
  await playUntil(/^B leads/);
  await press('P');
  await playUntil(/^The network is cut\. [CDE] leads, and reaches a majority\. A and B are cut off from the leader/);
  const layout = computeLayout(5, { width: 904, height: 724 });
  const sides = sideLabelShapes(
    scene(),
    layout,
    getPartitionBoundary(layout, scene().cuts) ?? expect.fail('there is no boundary'),
  );
  expect(sides.flatMap(({ lines }) => lines)).toEqual(['2 of 5 · writes wait', '3 of 5 · goes on']);
  const cuts = [...scene().cuts, [3, 4] as const];
  const boundary = getPartitionBoundary(layout, cuts) ?? expect.fail('there is no boundary');
  expect(sideLabelShapes({ ...scene(), cuts }, layout, boundary).at(-1)?.lines).toEqual(['3 of 5 · partly cut']);
  await press('W');
  await press('V');
  await playUntil(/ copies x = 2 /);
  await playUntil(/cut off from the leader\. x = 1 waits at A/);
  expect(findLeader(scene())?.log).toMatchObject([{ text: 'x=2', isCommitted: true }]);
  await press('H');
  expect(captionText()).toMatch(/^x = 1 waits at A\. [CDE] leads, and has no copy/);
  await playUntil(/^x = 1 is saved/);
});

test('rapid writes stay in order and do not fork the run, even if the engine lags', async () => {
  const { run, settle, scene, playUntil } = await openDefaultRun();
  await playUntil(/^B leads/);
  for (let value = 1; value <= 6; value++) {
    run.applyChange({ type: 'write', member: 2, value });
    run.tick(0.05);
    // Simulates the state in which the page has truncated its recording, but has not received the new events.
    run.recording?.truncate(run.changes.value.at(-1)?.atUs ?? 0);
    run.tick(0.05);
    if (value % 2 === 0) await settle();
  }
  await playUntil(/^x = 6 is saved/);
  expect(run.original).toBeNull();
  expect(findLeader(scene())?.log.map((entry) => entry.text)).toEqual(['x=1', 'x=2', 'x=3', 'x=4', 'x=5', 'x=6']);
});

describe('entering the Cluster view', () => {
  test('coming from a lesson drops the lesson’s remaining changes', async () => {
    const { run, settle } = createTestRun();
    const changes = [200_000, 500_000].map((atUs, i) => ({ atUs, change: { type: 'stop', member: i + 2 } as const }));
    run.open({ setup: DEFAULT_SETUP, changes, original: null }, 300_000, '');
    await settle();
    enterView(run, 'cluster', parseAddress('#cluster'));
    await settle();
    expect(run.atUs.value).toBe(300_000);
    run.seek(600_000);
    expect(run.scene.value?.members.map(({ up }) => up)).toEqual([true, false, true, true, true]);
  });

  test('coming from the Dare view (the fault-injection game) starts a run without the game’s clients', async () => {
    const { run, settle } = createTestRun();
    enterView(run, 'dare', parseAddress('#dare'));
    await settle();
    expect(run.setup.value).toEqual(DARE_SETUP);
    enterView(run, 'cluster', parseAddress('#cluster'));
    expect(run.setup.value).toEqual(DEFAULT_SETUP);
  });
});

describe('the buttons', () => {
  test('name their target, and adapt to crashes and partitions', async () => {
    const { run, settle } = createTestRun();
    run.openNewRun(DEFAULT_SETUP);
    await settle();
    const labels = () => (run.scene.value === null ? [] : listActions(run.scene.value, 4).map(({ label }) => label));
    expect(labels()).toEqual(['Stop B', 'Cut the network', 'Write x = 4']);
    run.stop(1);
    run.setCutLinks(linksIsolating([1, 2], 5));
    await settle();
    expect(labels()).toEqual(['Stop B', 'Heal the network', 'Write x = 4 to B', 'Write x = 4 to C', 'Bring back A']);
  });
});
