/**
 * Tests the Dare view: a game in which the user injects faults ("moves") and tries to make the cluster lose a confirmed
 * write. The *main button* offers the suggested next move. Another button injects a bug that makes a loss possible.
 */
import { randomAt, scaleRandom } from '@polder/core/internal';
import { sampleCases, seedCount } from '@polder/test-support/seeds';
import { describe, expect, test } from 'vitest';
import { createTestRun } from '../../../test/engine/session.ts';
import { toPlainText } from '../../ring/names.tsx';
import { linksIsolating } from '../../ring/partition.ts';
import { parseAddress } from '../../run/address.ts';
import { DARE_BUG, DARE_SETUP } from '../../run/dare.ts';
import { findLeader } from '../../run/scene.ts';
import type { RunStore } from '../../run/store.ts';
import { listMoves, stopMember } from './moves.ts';
import { captionAt, dareScene, formatResult } from './narration.ts';
import { countStoppedLeaders, scoreAt } from './score.ts';

/** The number of seeds that the randomized tests try. */
const SEED_COUNT = seedCount({ sample: 2, full: 8 });
/** The maximum number of moves in a random walk. */
const MAX_WALK_LENGTH = 8;
const seeds = Array.from({ length: SEED_COUNT }, (_, i) => i + 1);

function observe(run: RunStore) {
  const recording = run.recording ?? expect.fail('there is no recording');
  const scene = run.scene.value ?? expect.fail('nothing is shown');
  expect(run.errorMessage.value).toBe('');
  const score = scoreAt(recording, scene.atUs);
  const hasBug = run.setup.value.bug !== undefined;
  return {
    recording,
    scene: dareScene(scene, score),
    score,
    caption: toPlainText(captionAt(recording, scene, score, hasBug).sentence),
    resultLine: (who: 'You' | 'Somebody') =>
      formatResult(who, countStoppedLeaders(recording, scene.atUs), score, hasBug),
  };
}

async function openDare(seed: number, hasBug = false) {
  const { run, settle } = createTestRun();
  run.openNewRun({ ...DARE_SETUP, seed, ...(hasBug ? { bug: DARE_BUG } : {}) });
  await settle();
  const view = () => observe(run);
  const moves = () => listMoves(run, view().scene);
  const wait = async (us: number): Promise<void> => {
    await settle();
    for (let remainingUs = us; remainingUs > 0; remainingUs -= 100_000) {
      run.seek(run.atUs.value + Math.min(remainingUs, 100_000));
      await settle();
    }
  };
  const press = async (label: RegExp): Promise<void> => {
    (moves().find((move) => label.test(move.label)) ?? expect.fail(`seed ${seed}: no button ${label}`)).onClick();
    await settle();
  };
  const waitForConfirmedWrite = async (): Promise<void> => {
    const confirmedBefore = view().score.confirmed.length;
    for (let i = 0; view().score.confirmed.length === confirmedBefore; i++) {
      expect(i, `no write is confirmed: ${run.toUrlFragment('dare')}`).toBeLessThan(100);
      await wait(50_000);
    }
  };
  return { run, view, moves, wait, press, waitForConfirmedWrite };
}

describe('without the bug', () => {
  test('the clients Ann and Ben take turns writing the next number', async () => {
    const { view, wait } = await openDare(DARE_SETUP.seed);
    await wait(500_000);
    const writes = view().score.confirmed.slice(0, 4);
    expect(writes.map(({ value }) => value)).toEqual([1, 2, 3, 4]);
    expect(writes.map(({ writer }) => writer).join('')).toMatch(/^(0101|1010)$/);
  });

  test.each(seeds)('random crashes and partitions never lose a confirmed write: seed %i', async (seed) => {
    const { run, view, wait, waitForConfirmedWrite } = await openDare(seed);
    let draws = 0;
    const randomBelow = (bound: number): number => scaleRandom(randomAt(seed, 0, 0, draws++), bound);
    const startAll = () => view().scene.members.forEach(({ id, up }) => void (up || run.start(id)));
    for (let move = 0; move < 14; move++) {
      const randomMember = 1 + randomBelow(5);
      const faults = [
        () => run.stop(findLeader(view().scene)?.id ?? randomMember),
        () => run.stop(randomMember),
        () =>
          run.setCutLinks(
            linksIsolating(
              [randomMember, 1 + randomBelow(5)].filter((id, i) => i === 0 || id !== randomMember),
              5,
            ),
          ),
        () => run.setCutLinks([]),
        startAll,
      ];
      faults[randomBelow(faults.length)]?.();
      await wait(1 + randomBelow(500_000));
    }
    run.setCutLinks([]);
    startAll();
    await waitForConfirmedWrite();
    await waitForConfirmedWrite();
    const { score, recording } = view();
    expect(recording.endReason).toBeNull();
    expect(score.lost, run.toUrlFragment('dare')).toEqual([]);
    const values = score.confirmed.map(({ value }) => value);
    expect(new Set(values).size).toBe(values.length);
  });

  test('a partition blocks one client but not the other, and the blocked one resumes after healing', async () => {
    const { view, wait, press } = await openDare(DARE_SETUP.seed);
    await wait(200_000);
    await press(/^Cut the network/);
    await wait(900_000);
    const blockedClient = view().score.pendingIncrements.findIndex(
      (request) => request !== null && view().scene.atUs - request.sinceUs > 700_000,
    );
    const writers = () => view().score.confirmed.map(({ writer }) => writer);
    expect(writers().slice(-3)).toEqual(Array(3).fill(1 - blockedClient));
    expect(view().scene.clients?.[blockedClient]?.bubbleText).toMatch(/ … 0\.[7-9]\d s$/);
    expect(view().caption).toMatch(new RegExp(`${['Ann', 'Ben'][blockedClient]} waits\\.$`));
    await press(/^Heal the network/);
    await wait(700_000);
    expect(writers().slice(-3)).toContain(blockedClient);
  });

  test('without a quorum the main button restarts the stopped members, even if all are down', async () => {
    const { run, view, moves, wait, press, waitForConfirmedWrite } = await openDare(DARE_SETUP.seed);
    for (let stopped = 0; stopped < 3; stopped++) {
      await waitForConfirmedWrite();
      await press(/^Stop [A-E], which leads$/);
    }
    expect(moves()[0]).toMatchObject({ label: expect.stringMatching(/^Bring back ., . and .$/), extraClasses: 'main' });
    for (const { id, up } of view().scene.members) if (up) run.stop(id);
    await wait(1);
    for (let frame = 0; frame < 100; frame++) run.tick(0.1);
    expect(view().caption).toMatch(/^0 of 5 are running, which is not a majority/);
    await press(/^Bring back/);
    await waitForConfirmedWrite();
    expect(view().resultLine('You')).toMatch(/^You stopped 3 leaders\. They lost 0 of \d+ writes\.$/);
  });
});

type DareSession = Awaited<ReturnType<typeof openDare>>;

/**
 * Presses the main button until a write is confirmed. The button should offer to stop the leader only if the cluster
 * can make progress. In that case, this function waits for the write instead of pressing.
 */
async function followMainButton({ run, view, moves, wait }: DareSession, priorMoves: string): Promise<void> {
  const pressedLabels: string[] = [];
  const describeContext = () => `${priorMoves}, then [${pressedLabels.join('; ')}]: ${run.toUrlFragment('dare')}`;
  for (;;) {
    const [main, ...others] = moves();
    expect(main?.extraClasses, describeContext()).toBe('main');
    expect(others.map(({ extraClasses }) => extraClasses)).not.toContain('main');
    if (main === undefined) return;
    if (main.label.startsWith('Stop')) {
      const confirmedBefore = view().score.confirmed.length;
      for (let i = 0; moves()[0]?.label === main.label; i++) {
        if (view().score.confirmed.length > confirmedBefore) return;
        expect(i, `no write is confirmed: ${describeContext()}`).toBeLessThan(50);
        await wait(50_000);
      }
    } else {
      main.onClick();
      // No simulated time passes here, so only the button itself can unblock the cluster.
      await wait(0);
    }
    expect(pressedLabels.push(main.label), `the main button makes no progress: ${describeContext()}`).toBeLessThan(10);
  }
}

describe.each([false, true])('the main button leads to a confirmed write (bug: %s)', (hasBug) => {
  const showsBugButton = ({ moves }: DareSession): boolean => moves().some(({ shortcut }) => shortcut === 'B');
  const faultButtons = ({ moves }: DareSession) =>
    moves().filter(({ extraClasses, shortcut }) => extraClasses !== 'idle' && shortcut !== 'B');

  test.each(sampleCases([0, 400_000], 1))('after every sequence of up to three buttons, %i µs apart', async (gapUs) => {
    const sequences: number[][] = [[]];
    for (const sequence of sequences) {
      const session = await openDare(DARE_SETUP.seed, hasBug);
      const labels: string[] = [];
      for (const choice of sequence) {
        const move = faultButtons(session)[choice] ?? expect.fail('replaying the same moves gave different buttons');
        labels.push(move.label);
        move.onClick();
        await session.wait(gapUs);
      }
      expect(showsBugButton(session), labels.join('; ')).toBe(hasBug || sequence.length >= 2);
      if (sequence.length < 3) sequences.push(...faultButtons(session).map((_, i) => [...sequence, i]));
      await followMainButton(session, labels.join('; '));
    }
    expect(sequences.length).toBeGreaterThan(14);
  });

  test.each(seeds)('after random button presses, crashes, partitions and rewinds: seed %i', async (seed) => {
    let draws = 0;
    const randomBelow = (bound: number): number => scaleRandom(randomAt(seed, 1, 0, draws++), bound);
    for (let length = 1; length <= MAX_WALK_LENGTH; length++) {
      const session = await openDare(seed * 100 + length, hasBug);
      const { run, view, wait } = session;
      for (let count = 1; count <= length; count++) {
        if (randomBelow(6) === 0) run.seek(run.atUs.value - randomBelow(200_000));
        const member = view().scene.members[randomBelow(5)] ?? expect.fail('expected five members');
        const side = [...new Set([member.id, 1 + randomBelow(5)])];
        const buttons = faultButtons(session);
        // The bug has ended the run.
        if (buttons.length === 0) break;
        const kind = randomBelow(7);
        if (kind < 3) buttons[randomBelow(buttons.length)]?.onClick();
        else if (kind === 3) run.setCutLinks(linksIsolating(side, 5));
        else if (kind === 4) run.setCutLinks(linksIsolating(side, 5).filter(() => randomBelow(3) > 0));
        else if (member.up) stopMember(run, member.id);
        else run.start(member.id);
        await wait(randomBelow(2) * randomBelow(500_000));
        expect(showsBugButton(session), run.toUrlFragment('dare')).toBe(hasBug || count >= 2);
      }
      await followMainButton(session, `seed ${seed}, ${length} moves`);
    }
  });
});

test.each([
  ['a partition', (run: RunStore) => run.setCutLinks(linksIsolating([2, 3], 5))],
  ['two crashes', (run: RunStore) => [2, 3].forEach((id) => run.stop(id))],
])('the main button leads to a confirmed write after %s before the first election', async (name, move) => {
  const session = await openDare(DARE_SETUP.seed);
  session.run.seek(0);
  move(session.run);
  await session.wait(0);
  await followMainButton(session, name);
});

test('a move made after rewinding discards later moves, even if no event lies between them', async () => {
  const { run, view, wait } = await openDare(DARE_SETUP.seed);
  const { eventTimesUs } = view().recording;
  const idleGapStartUs =
    eventTimesUs.find((atUs, i) => atUs > run.atUs.value && (eventTimesUs[i + 1] ?? 0) > atUs + 10) ?? 0;
  for (const [afterUs, member] of [
    [1, 2],
    [5, 3],
    [3, 4],
  ] as const) {
    run.seek(idleGapStartUs + afterUs);
    run.stop(member);
    await wait(0);
  }
  await wait(100_000);
  expect(view().scene.members.map(({ up }) => up)).toEqual([true, false, true, false, true]);
  expect(view().recording.faults.map(({ atUs }) => atUs - idleGapStartUs)).toEqual([1, 3]);
});

test('if a crash and a partition leave no majority, the main button heals the network', async () => {
  const { view, moves, wait, press, waitForConfirmedWrite } = await openDare(DARE_SETUP.seed);
  await press(/^Stop/);
  await waitForConfirmedWrite();
  await press(/^Cut/);
  await wait(300_000);
  expect(view().caption).toMatch(/^No side of the cut has a majority/);
  expect(moves().map(({ label }) => label)).toEqual([
    'Heal the network',
    'No leader has a majority',
    'Bring back A',
    'Add a bug: they say “saved” too early',
  ]);
});

describe('with the bug', () => {
  test.each(seeds)('the first leader crash loses a write, and the run continues: seed %i', async (seed) => {
    const { run, view, wait, press, waitForConfirmedWrite } = await openDare(seed, true);
    await wait((seed * 37_001) % 900_000);
    await press(/^Stop [A-E], which leads$/);
    for (let i = 0; i < 300 && view().score.lost.length === 0; i++) await wait(10_000);
    const { score, scene, caption } = view();
    const { writer, value } = score.lost.at(-1) ?? expect.fail(`nothing is lost: ${run.toUrlFragment('dare')}`);
    expect(scene.clients?.[writer]).toMatchObject({
      bubbleText: `You said ${value} was saved!`,
      bubbleStyle: 'protests',
    });
    expect(caption).toMatch(/^The number went back to \d+\./);
    expect(scene.members.filter(({ log }) => log[0]?.text === `x=${value}`)).toMatchObject([{ up: false }]);
    await press(/^Bring back/);
    await wait(400_000);
    await waitForConfirmedWrite();
    expect(view().recording.endReason).toBeNull();
  });
});

test.each([false, true])('a link reproduces the score without encoding the writes (bug: %s)', async (hasBug) => {
  const { run, view, wait, press, waitForConfirmedWrite } = await openDare(3, hasBug);
  for (const label of [/^Stop/, /^Bring back/, /^Stop/, /^Bring back/, /^Cut/, /^Heal/]) {
    await press(label);
    await wait(600_000);
    await waitForConfirmedWrite();
  }
  const address = run.toUrlFragment('dare');
  expect(address.length).toBeLessThan(260);
  const other = createTestRun();
  const { plan, atUs, runHash } = parseAddress(address);
  other.run.open(plan, atUs, runHash);
  await other.settle();
  expect(observe(other.run).score).toEqual(view().score);
  expect(other.run.openedFromLinkAtUs.value).toBe(atUs);
  const { lost, confirmed } = view().score;
  expect(lost.length > 0).toBe(hasBug);
  const verbPhrase = hasBug ? 'injected a bug, stopped' : 'stopped';
  expect(observe(other.run).resultLine('Somebody')).toBe(
    `Somebody ${verbPhrase} 2 leaders and lost ${lost.length} of ${confirmed.length} writes. Can you?`,
  );
});
