/**
 * Parses the user's position in the lessons from the URL. For example, `#lessons/quorums/2` is the second step of the
 * lesson "quorums".
 */
import { markLost, markNamedWrites, showEntryTerms } from '../../comparison/named-writes.ts';
import { formatAddress } from '../../run/address.ts';
import { clientsAt, listOperations } from '../../run/client-operations.ts';
import type { Plan } from '../../run/messages.ts';
import type { Recording } from '../../run/recording.ts';
import { type Scene, sceneAt } from '../../run/scene.ts';
import { LESSONS } from './catalog.ts';
import type { Schedule } from './compute-schedule.ts';
import type { AnyLesson, AnyPictureLesson, Lesson, Question, Step } from './lesson.ts';
import { SCHEDULES } from './schedules.ts';

interface BasePosition<LessonType extends AnyLesson> {
  readonly lesson: LessonType;
  /** The lesson's 1-based number. */
  readonly lessonNumber: number;
  /** The step's 0-based index. The index `steps.length` denotes the summary, which has no question. */
  readonly index: number;
  readonly step: LessonType['steps'][number] | null;
}

/** A step of a lesson that shows a cluster as a ring of replicas. */
export interface RingPosition extends BasePosition<Lesson> {
  readonly step: Step | null;
  readonly schedule: Schedule;
}

/** A step of a lesson that shows a custom picture instead of the ring. */
export interface PicturePosition extends BasePosition<AnyPictureLesson> {
  readonly schedule: null;
}

export type LessonPosition = RingPosition | PicturePosition;

/** Playback starts this long before a question, to give some context. */
const LEAD_IN_US = 40_000;

/** Parses a position. Returns null for the table of contents. */
export function parsePosition(viewState: string): LessonPosition | null {
  const [id, stepNumber = '1'] = viewState.split('/');
  const lessonIndex = LESSONS.findIndex((each) => each.id === id);
  const lesson = LESSONS[lessonIndex];
  if (lesson === undefined) return null;
  const summaryIndex = lesson.steps.length;
  const index = /^\d{1,2}$/.test(stepNumber) ? Math.max(0, Math.min(summaryIndex, Number(stepNumber) - 1)) : 0;
  const lessonNumber = lessonIndex + 1;
  if ('picture' in lesson) return { lesson, schedule: null, lessonNumber, index, step: lesson.steps[index] ?? null };
  const schedule = SCHEDULES[lesson.id];
  return schedule === undefined ? null : { lesson, schedule, lessonNumber, index, step: lesson.steps[index] ?? null };
}

export function stepLinkTo(lesson: AnyLesson, index: number): string {
  return `#lessons/${lesson.id}/${index + 1}`;
}

/** Returns a link that opens a step's run in the Cluster view. */
export function clusterLinkTo({ lesson, schedule, index }: RingPosition): string {
  const { plan } = findRun(lesson, schedule, index);
  const atUs = stepTimes(schedule, index).startUs;
  return formatAddress({ view: 'cluster', plan, atUs, selection: '', runHash: '', viewState: '' });
}

export interface LessonRun {
  readonly plan: Plan;
  readonly firstStep: number;
  readonly lastStep: number;
}

/** Returns the run to which a step belongs. */
export function findRun({ steps, setup }: Lesson, { runs }: Schedule, index: number): LessonRun {
  const { first: firstStep, changes } = runs.findLast((run) => run.first <= index) ?? { first: 0, changes: [] };
  const nextRunFirstStep = runs.find((run) => run.first > index)?.first ?? steps.length;
  return {
    plan: { setup: steps[firstStep]?.setup ?? setup, changes, original: null },
    firstStep,
    lastStep: nextRunFirstStep - 1,
  };
}

export interface StepTimes {
  /** When the previous step ended, if it belongs to the same run; otherwise 0. */
  readonly previousEndUs: number;
  readonly playbackStartUs: number;
  /** The time at which the question is asked. */
  readonly startUs: number;
  /** The time at which the playback that reveals the answer ends. */
  readonly endUs: number;
}

export function stepTimes({ steps, runs }: Schedule, index: number): StepTimes {
  const previousEndUs = runs.some(({ first }) => first === index) ? 0 : (steps[index - 1]?.[1] ?? 0);
  const [startUs, endUs] = steps[index] ?? [previousEndUs, Number.POSITIVE_INFINITY];
  return { previousEndUs, playbackStartUs: Math.max(previousEndUs, startUs - LEAD_IN_US), startUs, endUs };
}

/**
 * Returns a scene as the lesson draws it. Clients show only this step's responses, so that earlier responses do not
 * give the answer away.
 */
export function decorateScene(
  { lesson, schedule, index, step }: RingPosition,
  recording: Recording,
  scene: Scene,
): Scene {
  const { previousEndUs, endUs } = stepTimes(schedule, index);
  const lostEntryText = step?.lostValue !== undefined && scene.atUs >= endUs ? `x=${step.lostValue}` : '';
  // Hide the read results at the replicas, because the clients' speech bubbles show them.
  const members = markLost(scene, lostEntryText).members.map(({ read: _read, ...member }) => member);
  const text = step === null ? [] : scene.atUs < endUs ? [...step.caption, step.question.prompt] : step.explanation;
  const marked = markNamedWrites({ ...scene, members, showsTerms: lesson.showsTerms === true }, text);
  const decorated = showEntryTerms(marked, () => lesson.showsEntryTerms === true);
  if (lesson.hasClients !== true) return decorated;
  const receivers = findRun(lesson, schedule, index).plan.changes.flatMap(({ change }) =>
    change.type === 'write' || change.type === 'read' ? [change.member] : [],
  );
  return {
    ...decorated,
    clients: clientsAt(listOperations(recording, receivers), recording.memberCount, scene.atUs, previousEndUs),
  };
}

/** Returns the index of the option that is correct for the run. */
export function findCorrectOption({ options }: Question, recording: Recording, { startUs, endUs }: StepTimes): number {
  const observation = { recording, start: sceneAt(recording, startUs, 0), end: sceneAt(recording, endUs, 0) };
  return options.findIndex(([, isRight]) => isRight(observation));
}
