/** Runs each lesson, and checks its text against what the run does. */
import { existsSync, readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { createTestRun } from '../../../test/engine/session.ts';
import { COMPARED_SIZES, listComparisonFaults, listCoveredEntries, listUndrawn } from '../../../test/views/drawing.ts';
import { expectTrueFigures } from '../../../test/views/lessons/figures.ts';
import { findFirstDifference } from '../../comparison/difference.ts';
import { buildFrame } from '../../comparison/frame.ts';
import type { Size } from '../../page/size.ts';
import { computeLayout } from '../../ring/layout.ts';
import type { SentenceParts } from '../../ring/names.tsx';
import { ringShapes } from '../../ring/shapes.ts';
import type { Plan } from '../../run/messages.ts';
import { playbackSpeedAt } from '../../run/playback-speed.ts';
import type { Recording } from '../../run/recording.ts';
import { isCut, memberName, type Scene, sceneAt } from '../../run/scene.ts';
import { LESSONS } from './catalog.ts';
import { decorateRunPair, planOtherRun } from './comparison.ts';
import { computeSchedule } from './compute-schedule.ts';
import { member, readResultAt } from './cues.ts';
import type { Lesson } from './lesson.ts';
import { decorateScene, findRun } from './position.ts';

async function recordRun(plan: Plan, untilUs: number): Promise<Recording> {
  const { run, settle } = createTestRun();
  run.open(plan, untilUs, '');
  await settle();
  return run.recording ?? expect.fail(run.errorMessage.value);
}

/** Simulates a whole lesson, and returns its schedule and the recording for each step. */
async function simulateLesson(lesson: Lesson) {
  const schedule = await computeSchedule(lesson, recordRun);
  const recordings: Recording[] = [];
  for (const { first } of schedule.runs) {
    const { plan, lastStep } = findRun(lesson, schedule, first);
    recordings.push(await recordRun(plan, schedule.steps[lastStep]?.[1] ?? 0));
  }
  return {
    schedule,
    getRecording: (step: number) => recordings[schedule.runs.findLastIndex(({ first }) => first <= step)],
  };
}

/** The lessons that use the standard cluster diagram. Lessons with a custom picture are tested in pictures/. */
const clusterLessons = LESSONS.filter((lesson) => 'setup' in lesson);
const simulatedLessons = new Map(clusterLessons.map((lesson) => [lesson, simulateLesson(lesson)]));

/** Returns the playback time of this part of a run, in seconds. */
function playbackSeconds(recording: Recording, fromUs: number, toUs: number): number {
  let seconds = 0;
  for (let atUs = fromUs; atUs < toUs; atUs += playbackSpeedAt(recording, atUs) / 30) seconds += 1 / 30;
  return seconds;
}

const toPlainText = (parts: SentenceParts): string =>
  parts.map((part) => (typeof part === 'number' ? memberName(part) : part)).join('');
const countSentences = (text: string): number => text.split(/[.?!](?: |$)/).filter((each) => each !== '').length;

/** The size of the picture in windows that are 1440, 1024 and 390 pixels wide. */
const PICTURE_SIZES = [
  { width: 904, height: 724 },
  { width: 560, height: 592 },
  { width: 358, height: 400 },
] as const;

/**
 * Checks that each replica shows its own log, with an ellipsis for each gap. Returns the text of every log cell and
 * speech bubble.
 */
function checkLogsAndGetTexts(scene: Scene, size: Size): string[] {
  const { replicas, clients } = ringShapes(
    scene,
    computeLayout(scene.members.length, size, scene.clients !== undefined),
  );
  for (const { id, name, cells } of replicas) {
    const log = member(scene, id).log.map((entry) => `${entry.label ?? entry.text},`);
    const pattern = cells.map(({ text, style }) => (style === 'ellipsis' ? '.+' : `${text},`)).join('');
    const where = `${name} in a picture of ${size.width} pixels`;
    expect(log.join(''), where).toMatch(new RegExp(`^${pattern}$`));
    expect(
      cells.filter(({ x, width }) => x < 0 || x + width > size.width),
      where,
    ).toEqual([]);
  }
  const bubbles = [...replicas.map(({ read }) => read), ...clients.map(({ bubble }) => bubble)];
  return [...replicas.flatMap(({ cells }) => cells), ...bubbles].flatMap((each) => each?.text ?? []);
}

describe.each(clusterLessons.map((lesson) => [lesson.id, lesson] as const))('the lesson "%s"', (_, lesson) => {
  test.each(lesson.steps.map((step, i) => [step.name, step, i] as const))(
    'the claims and the answer of step "%s" match the run',
    async (_, step, i) => {
      const simulatedLesson = simulatedLessons.get(lesson);
      if (simulatedLesson === undefined) expect.fail('the lesson was not simulated');
      const { getRecording, schedule } = await simulatedLesson;
      const recording = getRecording(i) ?? expect.fail('each step has a recording');
      const [startUs, endUs] = schedule.steps[i] as readonly [number, number];
      const observed = { recording, start: sceneAt(recording, startUs, 0), end: sceneAt(recording, endUs, 0) };
      const falseClaims = Object.entries(step.claims).filter(([, check]) => !check(observed));
      const advice = `In seed ${lesson.setup.seed} these claims are false. Correct the step, or choose another seed`;
      expect(
        falseClaims.map(([claim]) => claim),
        advice,
      ).toEqual([]);
      expectTrueFigures(step, observed);
      const correctOptions = step.question.options.filter(([, isRight]) => isRight(observed));
      expect(
        correctOptions.map(([option]) => option),
        'The run must agree with exactly one answer',
      ).toHaveLength(1);
      expect(
        step.question.options.filter(([, , whyNot]) => whyNot === undefined),
        'Each wrong answer needs an explanation',
      ).toEqual(correctOptions);
      expect(playbackSeconds(recording, startUs, endUs), 'The step takes too long to play').toBeLessThan(12);
    },
  );

  test.each(lesson.steps.map((step, i) => [step.name, step, i] as const))(
    'the picture of step "%s" matches its text',
    async (_, step, index) => {
      const { getRecording, schedule } = await (simulatedLessons.get(lesson) ??
        expect.fail('the lesson was not simulated'));
      const recording = getRecording(index) ?? expect.fail('each step has a recording');
      const position = { lesson, schedule, index, step, lessonNumber: 0 };
      const [start, end] = (schedule.steps[index] ?? []).map((atUs) =>
        decorateScene(position, recording, sceneAt(recording, atUs, 0)),
      );
      if (start === undefined || end === undefined) expect.fail('each step has a start and an end');
      for (const size of PICTURE_SIZES) {
        const [textsAtStart, textsAtEnd] = [checkLogsAndGetTexts(start, size), checkLogsAndGetTexts(end, size)];
        expect(
          textsAtStart.join(),
          'No read result may be shown before the learner has answered the question',
        ).not.toMatch(/I get/);
        const question = `${toPlainText(step.caption)} ${step.question.prompt}`;
        expect(listUndrawn(question, start, size), question).toEqual([]);
        expect(listUndrawn(toPlainText(step.explanation), end, size)).toEqual([]);
        if (size.width < 400) expect([start, end].flatMap((scene) => listCoveredEntries(scene, size))).toEqual([]);
        const readResult = end.members
          .map(({ id }) => readResultAt(sceneAt(recording, end.atUs, 0), id))
          .find((each) => each !== null);
        if (readResult !== undefined) expect(textsAtEnd).toContain(`I get ${readResult.replace('=', ' = ')}`);
      }
      for (const { clients = [], cuts, members } of [start, end]) {
        // Client 0 (Ann) is on the last replica's side of any partition, and client 1 (Ben) on the second replica's.
        const partitionedClients = clients.filter((client, i) =>
          isCut(cuts, i === 0 ? members.length : 2, client.member),
        );
        expect(partitionedClients, 'No client talks across the partition').toEqual([]);
      }
      const stepText = [toPlainText(step.caption), step.question.prompt, toPlainText(step.explanation)].join(' ');
      const { replicas } = ringShapes(end, computeLayout(recording.memberCount, PICTURE_SIZES[2]));
      if (/term \d|its term/.test(stepText)) expect(replicas[0]?.term, 'Set showsTerms').toMatch(/^term/);
      if (/ballot/.test(stepText)) expect(replicas[0]?.term).toMatch(/^ballot/);
      const lostCells = replicas.flatMap(({ cells }) => cells).filter(({ style }) => style === 'lost');
      expect(lostCells.length > 0, 'A write is marked as lost exactly when the text says so').toBe(
        /saved write is lost/.test(stepText),
      );
      if (!/client/i.test(stepText)) return;
      const speakingClients = [start, end]
        .flatMap(({ clients = [] }) => clients)
        .filter(({ bubbleText }) => bubbleText !== '');
      expect(speakingClients, 'The text mentions a client. Set hasClients').not.toEqual([]);
    },
  );
});

test('steps that compare two runs pause at the first difference and describe it', async () => {
  const summaries: Record<string, { difference: string; withRule: string; withoutRule: string }> = {};
  for (const [lesson, simulatedLesson] of simulatedLessons) {
    const { getRecording, schedule } = await simulatedLesson;
    for (const [index, step] of lesson.steps.entries()) {
      if (step.comparedRuns === undefined) continue;
      const position = { lesson, schedule, index, step, lessonNumber: 0 };
      const [startUs, endUs] = schedule.steps[index] as readonly [number, number];
      const { plan, labelRecordings } = planOtherRun(position, step.comparedRuns);
      const recordings = labelRecordings(
        getRecording(index) ?? expect.fail('each step has a recording'),
        await recordRun(plan, endUs),
      );
      const difference =
        findFirstDifference(recordings, endUs, step.comparedRuns.isRelevant) ??
        expect.fail(`"${step.name}" has no difference`);
      const { atUs, sentence } = difference;
      // A later step may show the consequences of a difference that an earlier step showed.
      const wasShownEarlier = Object.values(summaries).some((each) => each.difference === toPlainText(sentence));
      if (!wasShownEarlier) expect([startUs, endUs], step.name).toContain(atUs);
      expect(recordings.withRule.endReason, step.name).toBe(null);
      const { withRule, withoutRule } = decorateRunPair(position, recordings, endUs);
      for (const size of COMPARED_SIZES) {
        for (const scene of [withRule, withoutRule]) {
          checkLogsAndGetTexts(scene, size);
          expect(listCoveredEntries(scene, size), step.name).toEqual([]);
        }
        const { scenes } = buildFrame(decorateRunPair(position, recordings, atUs), difference, null);
        expect(listComparisonFaults(toPlainText(sentence), scenes, size), step.name).toEqual([]);
      }
      summaries[`${lesson.id}/${index + 1}`] = {
        difference: toPlainText(sentence),
        withRule: summarize(withRule),
        withoutRule: summarize(withoutRule),
      };
    }
  }
  expect(summaries).toMatchInlineSnapshot(`
    {
      "elections/4": {
        "difference": "Without the rule, E becomes the leader with 2 of 5 votes; with the rule, it does not.",
        "withRule": "A leads",
        "withoutRule": "A leads, E leads",
      },
      "figure8/3": {
        "difference": "Without the rule, B calls x = 1 saved; with the rule, it does not.",
        "withRule": "B leads",
        "withoutRule": "B leads, x=1 saved",
      },
      "figure8/5": {
        "difference": "Without the rule, B calls x = 1 saved; with the rule, it does not.",
        "withRule": "E leads",
        "withoutRule": "E leads, x=1 lost, x=2 saved",
      },
      "membership/4": {
        "difference": "With the rule, C stops leading; without the rule, it does not.",
        "withRule": "A leads, x=1 saved, x=2 saved",
        "withoutRule": "A leads, C leads, x=1 saved, x=2 saved, x=3 saved",
      },
      "pbft/2": {
        "difference": "Without the rule, C calls x = 2 saved; with the rule, it does not.",
        "withRule": "A leads, Ann: Save x = 1, 3, Ben: Save x = 2",
        "withoutRule": "A leads, x=1 saved, x=2 saved, Ann: Save x = 1, 3, Ben: Save x = 2",
      },
      "quorums/6": {
        "difference": "Without the rule, a client hears that x = 1 is saved; with the rule, it still waits.",
        "withRule": "A leads, Ben: No answer",
        "withoutRule": "A leads, x=1 lost, Ben: x = 1 is saved",
      },
      "reads/3": {
        "difference": "Without the rule, a client reads x = 1; with the rule, it still waits.",
        "withRule": "A leads, x=1 saved, x=2 saved, Ann: x = 2 is saved, Ben: What is x?",
        "withoutRule": "A leads, x=1 saved, x=2 saved, Ann: x = 2 is saved, Ben: I get x = 1",
      },
    }
  `);
});

/** Summarizes a picture: the leaders, the writes shown as saved or lost, and the clients' speech bubbles. */
function summarize({ members, clients = [] }: Scene): string {
  const entries = members.flatMap(({ log }) => log).filter(({ isCommitted, isLost }) => isCommitted || isLost === true);
  return [
    ...members.filter(({ role }) => role === 'leader').map(({ name }) => `${name} leads`),
    ...new Set(entries.map((entry) => `${entry.text} ${entry.isLost === true ? 'lost' : 'saved'}`)),
    ...clients.filter(({ bubbleText }) => bubbleText !== '').map(({ name, bubbleText }) => `${name}: ${bubbleText}`),
  ].join(', ');
}

test.each(LESSONS.map((lesson) => [lesson.id, lesson] as const))('the lesson "%s" is short', (_, lesson) => {
  expect(lesson.steps.length).toBeGreaterThanOrEqual(3);
  expect(lesson.steps.length).toBeLessThanOrEqual(6);
  for (const { caption, question, explanation } of lesson.steps) {
    for (const [, , whyNot = ''] of question.options) expect(countSentences(whyNot), whyNot).toBeLessThanOrEqual(1);
    expect(countSentences(toPlainText(caption)), toPlainText(caption)).toBeLessThanOrEqual(2);
    expect(countSentences(toPlainText(explanation)), toPlainText(explanation)).toBeLessThanOrEqual(2);
  }
});

/** Plain words that many lessons use, each with a part of the term that their glossaries must then have. */
const COMMON_WORDS = [
  [/\bsaved?\b/, 'commit'],
  [/\bhollow\b/, 'uncommitted'],
  [/\bmajority\b/, 'quorum'],
  [/network is cut|cuts the network|cut off/, 'partition'],
  [/\b[A-E] (?:stop|has stopped|was stopped)/, 'crash'],
  [/\bpatience\b/, 'timeout'],
  [/\bcomputer/, 'process'],
] as const;

test.each(LESSONS)('the lesson $id gives the field’s terms for the plain words that it uses', (lesson) => {
  const stepTexts = lesson.steps.flatMap(({ caption, question, explanation }) => [
    toPlainText(caption),
    ...question.options.flatMap(([option, , whyNot = '']) => [option, whyNot]),
    toPlainText(explanation),
    question.prompt,
  ]);
  const text = [...stepTexts, ...lesson.takeaways].join(' ');
  const unusedEntries = lesson.glossary.filter(([plainWords]) => !text.toLowerCase().includes(plainWords));
  expect(unusedEntries).toEqual([]);
  const terms = lesson.glossary.map(([, term]) => term).join();
  expect(COMMON_WORDS.filter(([word, term]) => word.test(text) && !terms.includes(term))).toEqual([]);
});

test.each(LESSONS)('the lesson $id names a file that exists', ({ source: { file } }) => {
  expect(existsSync(new URL(`../../../../../${file}`, import.meta.url)), file).toBe(true);
});

test('docs/start/lab.md lists the lessons in order', () => {
  const page = readFileSync(new URL('../../../../../docs/start/lab.md', import.meta.url), 'utf8');
  const table = page.split('| subject |')[1]?.split('\n\n')[0] ?? '';
  expect([...table.matchAll(/`(\w+)`/g)].map(([, id]) => id)).toEqual(LESSONS.map(({ id }) => id));
});

test('schedules.ts is up to date', async () => {
  const schedules: string[] = [];
  for (const [{ id }, simulatedLesson] of simulatedLessons) {
    const { runs, steps } = (await simulatedLesson).schedule;
    const serializedRuns = runs.map(({ first, changes }) => {
      const lines = changes.map((change) => JSON.stringify(change)).join(',\n');
      return `{ "first": ${first}, "changes": [\n${lines}\n] }`;
    });
    schedules.push(`"${id}": { "runs": [${serializedRuns.join(', ')}], "steps": ${JSON.stringify(steps)} }`);
  }
  const source = `/** The times of each lesson's events. Generated by lessons.test.ts. */
import type { Schedule } from './compute-schedule.ts';

export const SCHEDULES: Readonly<Record<string, Schedule>> = JSON.parse(\`{
${schedules.join(',\n')}
}\`);
`;
  const advice =
    'An engine change has shifted event times in the lessons. Run "npx vitest run packages/lab/src/views/lessons --update"';
  await expect(source, advice).toMatchFileSnapshot('schedules.ts');
});
