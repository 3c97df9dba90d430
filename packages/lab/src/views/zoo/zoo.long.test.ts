import { BUGS } from '@polder/core/protocols/internal';
import { describe, expect, test } from 'vitest';
import { findFailingRun, getBug } from '../../../test/views/zoo/failing.ts';
import { toPlainText } from '../../ring/names.tsx';
import { type Scene, sceneAt } from '../../run/scene.ts';
import { findScenarioForTrace } from './bug-scenario.ts';
import { ZOO_BUGS } from './bugs.ts';
import {
  type FailingRun,
  formatFailingRun,
  formatHeadline,
  parseFailingRun,
  parseMissingBug,
  quizOptions,
} from './hunt.ts';
import { buildThumbnail, layOutSeedStrip } from './pictures.ts';
import { findFirstFailure, Search, type SearchRequest, type SearchResponse, type SearchWorker } from './search.ts';
import { findStepIndex } from './steps.ts';
import type { Trial } from './trials.ts';

describe('the list of bugs', () => {
  test.each(ZOO_BUGS.map((bug) => [bug.id, bug] as const))(
    '%s exists in core’s bug zoo, cites the same paper section, and has three quiz distractors',
    (id, bug) => {
      const zooEntry = BUGS.find((each) => each.id === id) ?? expect.fail('the zoo has no such bug');
      if (bug.protocol === 'raft') expect(zooEntry.caughtBy).toHaveProperty('raft');
      const [section = ''] = /§[\d.]+|Figure 2/.exec(bug.section) ?? [];
      // For these bugs, core's zoo and the lab cite different papers for the same rule.
      const citedElsewhere = ['r9-leader-reads-unconfirmed', 'b11-reads-without-order'];
      if (!citedElsewhere.includes(id)) expect(zooEntry.source).toContain(section);
      expect(new Set([id, ...bug.distractors]).size).toBe(4);
      expect(bug.distractors.map((other) => getBug(other).protocol)).toEqual(Array(3).fill(bug.protocol));
    },
  );
});

describe('the step-by-step explanation of a failing run', () => {
  test('describes two leaders, and who voted for both', async () => {
    const { recording, lastStep } = await findFailingRun('r2-votes-again-in-a-term');
    expect(lastStep).toMatchObject({ title: 'Two leaders', isEnd: true, atUs: recording.endUs });
    expect(toPlainText(lastStep.headline)).toMatch(/[A-E] and [A-E] both lead term \d+\.$/);
    expect(toPlainText(lastStep.detail)).toMatch(/voted for both/);
    const { members } = buildThumbnail(sceneAt(recording, lastStep.atUs, 0));
    expect(members.filter(({ style }) => style === 'leader' || style === 'isolated').length).toBeGreaterThan(1);
  });

  test('continues until a committed write is overwritten and its client notices the loss', async () => {
    const { recording, steps, drawnSceneAt, lastStep } = await findFailingRun('s1-half-commits');
    expect(steps.map(({ title }) => title).slice(-5)).toEqual([
      'x = 1 is saved',
      expect.stringMatching(/^[A-E] leads$/),
      '2 replicas stop',
      'x = 1 is replaced',
      'x = 1 is lost',
    ]);
    const [commitScene, , , overwriteScene] = steps.slice(-5).map(({ atUs }) => drawnSceneAt(atUs));
    const membersWithCopy = (scene: Scene | undefined) => scene?.members.filter(({ log }) => log.length > 0);
    // The write was committed without a majority.
    expect(membersWithCopy(commitScene)).toHaveLength(2);
    expect(commitScene?.clients).toContainEqual(
      expect.objectContaining({ bubbleText: 'x = 1 is saved', bubbleStyle: 'saved' }),
    );
    expect(membersWithCopy(overwriteScene)).toEqual([]);
    expect(toPlainText(steps.at(-2)?.headline ?? [])).toMatch(/^[A-E] and [A-E] start again\./);
    expect(recording.endReason?.violation?.rule).toBe('Linearizability');
    const name = commitScene?.clients?.find(({ bubbleStyle }) => bubbleStyle === 'saved')?.name;
    expect(drawnSceneAt(lastStep.atUs).clients).toContainEqual(
      expect.objectContaining({ name, bubbleText: 'You said 1 was saved!', bubbleStyle: 'protests' }),
    );
  });

  test('explains a run of the leaderless registers through the clients’ responses', async () => {
    const { recording, steps } = await findFailingRun('g1-counts-only-the-reached');
    expect(steps.map(({ title }) => title)).toEqual(['x = 1 is saved', 'An old answer']);
    expect(toPlainText(steps[0]?.detail ?? [])).toMatch(/^[A-E] has x = 1\. The client hears that it is saved\.$/);
    expect(toPlainText(steps[0]?.headline ?? [])).toMatch(/^The network is cut: ([A-E]) cannot .* at \1\.$/);
    expect(toPlainText(steps[1]?.headline ?? [])).toMatch(/^Now a client asks [A-E] for x and gets nothing\.$/);
    const { members } = buildThumbnail(sceneAt(recording, recording.endUs, 0));
    expect(members.filter(({ cell }) => cell?.text === '1')).not.toHaveLength(0);
  });

  test('redirects later writes to key y, so that they do not hide that a Paxos leader lost x', async () => {
    const { recording, steps, lastStep, drawnSceneAt } = await findFailingRun('m1-promise-omits-the-chosen');
    expect(recording.history.filter(({ type }) => type === 'invoke').map(({ f, key }) => `${f} ${key}`)).toEqual([
      'write x',
      'write y',
      'read x',
    ]);
    expect(steps.map(({ headline }) => toPlainText(headline)).join(' ')).not.toMatch(/vote/);
    const { members, clients } = drawnSceneAt(lastStep.atUs);
    expect(clients).toContainEqual(
      expect.objectContaining({ bubbleText: 'You said 1 was saved!', bubbleStyle: 'protests' }),
    );
    // The other replicas keep the write, so the picture marks their copies.
    const copies = members.flatMap(({ log }) => log.filter(({ text }) => text === lastStep.lostWrite));
    expect(new Set(copies.map(({ isLost }) => isLost))).toEqual(new Set([true]));
  });

  test('is about the write that logs lack, not about a later write that all logs hold', async () => {
    const { seed, lastStep, drawnSceneAt } = await findFailingRun('s1-half-chooses');
    const { members } = drawnSceneAt(lastStep.atUs);
    const lacking = members.filter(({ log }) => !log.some(({ text }) => text === lastStep.lostWrite));
    expect({ seed, title: lastStep.title }).toEqual({ seed: 1, title: 'x = 6 is lost' });
    expect(lacking.map(({ name }) => name)).toEqual(['A', 'E']);
  });

  test('draws a replica as stopped as soon as it notices a contradiction', async () => {
    const { recording, steps, drawnSceneAt } = await findFailingRun('r3-compares-nothing');
    const stopStep = steps.find(({ title }) => title.endsWith('stop')) ?? expect.fail('nobody stops');
    expect(toPlainText(stopStep.headline)).toMatch(/^A, B and C notice a contradiction, and stop\./);
    expect(recording.faults.filter(({ fault }) => fault.type === 'crash')).toEqual([]);
    expect(
      buildThumbnail(drawnSceneAt(stopStep.atUs))
        .members.map(({ style }) => style)
        .slice(0, 3),
    ).toEqual(Array(3).fill('stopped'));
  });

  test('describes a forged reply that a PBFT client accepts', async () => {
    const { steps } = await findFailingRun('b9-believes-the-first-reply');
    expect(steps.map(({ headline }) => toPlainText(headline)).join(' ')).toMatch(
      /A begins to lie\..* Now a client asks [A-D] for x and gets x = 0\.$/,
    );
  });

  test('maps a time between two steps to the later step', () => {
    const steps = [10, 20, 30].map((atUs) => ({
      atUs,
      title: '',
      headline: [],
      detail: [],
      isEnd: false,
      lostWrite: '',
      operations: [],
    }));
    expect([0, 10, 11, 30, 31].map((atUs) => findStepIndex(steps, atUs))).toEqual([0, 0, 1, 2, 2]);
  });
});

test('explain() describes what the members did at the violation', async () => {
  const { run, settle } = await findFailingRun('s1-half-elects');
  run.explain();
  await settle();
  expect(run.errorMessage.value).toBe('');
  expect(run.explanation.value.join('\n')).toMatch(/becomes the leader/);
});

describe('the search for failing seeds', () => {
  const FAILING_SEEDS = new Set([4, 6, 120]);
  const EMPTY_SHRUNK_RUN = { trace: '', receivers: [] };

  /** Returns a search whose fake workers respond out of order. Shrinking the seed `unshowableSeed` yields no run. */
  function newSearch(unshowableSeed = 0) {
    const pending: (() => void)[] = [];
    const found: (number | null)[] = [];
    const createWorker = (): SearchWorker => ({
      request: ({ type, seed }: SearchRequest, onResponse: (response: SearchResponse) => void) => {
        // Seed 2 fails in a way that the view cannot show.
        const isSkipped = seed === 2;
        const trial: Trial = { seed, eventCount: 100, isFailure: isSkipped || FAILING_SEEDS.has(seed), isSkipped };
        const shrunk = seed === unshowableSeed ? null : { ...EMPTY_SHRUNK_RUN, seed };
        pending.push(() => onResponse(type === 'try' ? { type: 'tried', trial } : { type: 'shrunk', shrunk }));
      },
      terminate: () => void (pending.length = 0),
    });
    const search = new Search(createWorker, 3, (shrunk) => found.push(shrunk?.seed ?? null));
    const flushResponses = (): void => {
      // Delivers the responses out of order.
      for (let round = 1; pending.length > 0; round++) pending.splice((round * 7) % pending.length, 1)[0]?.();
    };
    return { search, flushResponses, found };
  }

  test('finds failing seeds in order, even if workers respond out of order', () => {
    const { search, flushResponses, found } = newSearch();
    search.find('a', 0);
    flushResponses();
    expect(found).toEqual([4]);
    expect(search.trials.value.size).toBe(100);
    search.find('a', 4);
    flushResponses();
    search.find('a', 6);
    flushResponses();
    expect(found).toEqual([4, 6, 120]);
    search.find('a', 120);
    flushResponses();
    expect(found.at(-1)).toBe(null);
    expect(search.isWaiting.value).toBe(false);
  });

  test('skips a run if no client can observe the lost write', () => {
    const { search, flushResponses, found } = newSearch(6);
    search.find('a', 4);
    flushResponses();
    expect(found).toEqual([120]);
  });

  test('names each seed while it is being shrunk', () => {
    const { search, flushResponses } = newSearch(4);
    const seeds: (number | null)[] = [];
    const unsubscribe = search.shrinkingSeed.subscribe((seed) => seeds.push(seed));
    search.find('a', 0);
    flushResponses();
    unsubscribe();
    expect(seeds).toEqual([null, 4, null, 6, null]);
  });

  test('restarts when the bug changes', () => {
    const { search, flushResponses, found } = newSearch();
    search.find('a', 0);
    search.find('b', 0);
    flushResponses();
    expect(found).toEqual([4]);
  });

  test('a failing seed is reported only after all lower seeds have finished', () => {
    const trial = (seed: number, isFailure: boolean) => [seed, { seed, eventCount: 1, isFailure }] as const;
    expect(findFirstFailure(new Map([trial(1, false), trial(3, true)]), 0)).toBe(null);
    expect(findFirstFailure(new Map([trial(1, false), trial(2, false), trial(3, true)]), 0)).toBe(3);
    expect(findFirstFailure(new Map([trial(1, true), trial(2, true)]), 1)).toBe(2);
  });

  test('the seed chart draws a line per run, with full-height lines for failing runs', () => {
    const trials = new Map([
      [1, { seed: 1, eventCount: 900, isFailure: false }],
      [2, { seed: 2, eventCount: 100, isFailure: true }],
    ]);
    const { lines, passedCount, failedCount } = layOutSeedStrip({ trials, shownSeed: 2, width: 500, height: 40 });
    expect(lines).toMatchObject([
      { seed: 1, x: 2.5, length: 30, isShown: false },
      { seed: 2, x: 7.5, length: 40, isShown: true },
    ]);
    expect({ passedCount, failedCount }).toEqual({ passedCount: 1, failedCount: 1 });
  });
});

describe('a link to a failing run', () => {
  const FAILING_RUN: FailingRun = {
    bug: getBug('s1-half-elects'),
    isSecret: true,
    seed: 12,
    receivers: [1, 3],
    guess: '',
  };

  test('round-trips the bug and the guess', () => {
    for (const failingRun of [FAILING_RUN, { ...FAILING_RUN, isSecret: false, guess: 's1-half-commits' }]) {
      expect(parseFailingRun(formatFailingRun(failingRun))).toEqual(failingRun);
    }
    for (const malformed of ['', 'x', 'r0-unknown.1.2.0.', 's1-half-elects.1.-2.0.'])
      expect(parseFailingRun(malformed)).toBe(null);
  });

  test('names the command for a bug that the quiz lacks, even if the bug is secret', async () => {
    expect(parseMissingBug('g1-counts-hints.0.12.1-3.')).toEqual({ id: 'g1-counts-hints' });
    expect(parseMissingBug('1x2y3z.1.12.1-3.')).toEqual({ id: null });
    for (const other of [formatFailingRun(FAILING_RUN), 'raft', 'g1-counts-hints', 'hints.0.12.1-3.'])
      expect(parseMissingBug(other)).toBe(null);
    await expect(findScenarioForTrace('raft-zoo-r2-acknowledged-before-durable-until-read', false)).rejects.toThrow(
      /is not in this game\. To run it, use: polder zoo --bug r2-acknowledged-before-durable$/,
    );
  });

  test('still parses in the legacy format, which has only the last request’s replica', () => {
    expect(parseFailingRun('s1-half-elects.1.12.3.')).toEqual({ ...FAILING_RUN, receivers: [3] });
  });

  test('the quiz has four options, and the seed determines the position of the correct one', () => {
    const positions = [1, 2, 3, 4].map((seed) => quizOptions({ ...FAILING_RUN, seed }).indexOf(FAILING_RUN.bug));
    expect(positions.toSorted()).toEqual([0, 1, 2, 3]);
    expect(quizOptions(FAILING_RUN)).toHaveLength(4);
    expect(formatHeadline(FAILING_RUN)).toBe('Run 12 had two leaders at once.');
  });
});
