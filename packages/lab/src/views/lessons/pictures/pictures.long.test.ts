/** Runs each lesson that has a custom picture instead of the cluster diagram, and checks its text against the run. */
import { describe, expect, test } from 'vitest';
import { expectTrueFigures } from '../../../../test/views/lessons/figures.ts';
import { LESSONS } from '../catalog.ts';
import type { ShownFrames } from '../lesson.ts';
import { computeFrames } from './recordings.ts';
import { buildScript } from './script.ts';
import { STAGE_LOADERS } from './stages.ts';
import { formatCounter, type Timeline } from './timeline/timeline.ts';

const lessons = LESSONS.filter((lesson) => 'picture' in lesson);

describe.each(lessons.map((lesson) => [lesson.id, lesson] as const))('the lesson "%s"', (_, lesson) => {
  test.each(lesson.steps.map((step, i) => [step.name, step, i] as const))('"%s" is accurate', async (_, step, i) => {
    const { frames, questionFrameIndex } = await computeFrames(buildScript(lesson, i));
    const observed: ShownFrames<unknown> = {
      start: frames[questionFrameIndex],
      frames: frames.slice(questionFrameIndex),
      end: frames.at(-1),
    };
    const falseClaims = Object.entries(step.claims).filter(([, check]) => !check(observed as never));
    expect(falseClaims.map(([claim]) => claim)).toEqual([]);
    expectTrueFigures(step, observed);
    const correctOptions = step.question.options.filter(([, isRight]) => isRight(observed as never));
    expect(
      correctOptions.map(([option]) => option),
      'Exactly one answer is right',
    ).toHaveLength(1);
    expect(
      step.question.options.filter(([, , explanation]) => explanation === undefined),
      'Each wrong answer needs an explanation',
    ).toEqual(correctOptions);
    const counters = (frames as Partial<Timeline>[]).flatMap(({ tracks = [], atMs = 0 }) =>
      tracks.flatMap((track) => track.counters.map((counter) => formatCounter(track, atMs, counter))),
    );
    expect(
      counters.filter((text) => /^1 \w+s /.test(text)),
      'A count of 1 needs a singularText',
    ).toEqual([]);
    // Frames must be cloneable, because the page gets them from a worker.
    expect(structuredClone(frames)).toEqual(frames);
    const { frameMs } = await STAGE_LOADERS[lesson.picture]();
    expect((frames.length - questionFrameIndex) * frameMs, 'The step takes too long to play').toBeLessThan(12_000);
  });
});
