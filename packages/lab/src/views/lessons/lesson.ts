/**
 * The types that define a lesson. A lesson presents a run in steps: each step asks a question, and the run then shows
 * the answer. Most lessons use the cluster picture, with the replicas in a circle. The scripts of these lessons refer
 * to events, never to absolute times; compute-schedule.ts computes the times. The remaining lessons have their own
 * picture, from `pictures/`.
 */

import type { EventFilter, RunPair } from '../../comparison/difference.ts';
import type { SentenceParts } from '../../ring/names.tsx';
import type { Change } from '../../run/changes.ts';
import type { Recording } from '../../run/recording.ts';
import type { Scene } from '../../run/scene.ts';
import type { Setup } from '../../run/setup.ts';
import type { FrameOf, InstructionOf, PictureId } from './pictures/pictures.ts';

/** One action or wait in a lesson's script. Cues run in order. */
export type Cue =
  | { readonly type: 'change'; readonly change: Change }
  | { readonly type: 'wait'; readonly ms: number }
  /** Waits until the step's two side-by-side runs diverge. */
  | { readonly type: 'difference' }
  /** Waits for the event whose time `find` returns. */
  | {
      readonly type: 'event';
      readonly name: string;
      readonly find: (recording: Recording, afterUs: number) => number | null;
    };

/** The part of the run that the user has seen during a step. */
export interface Observation {
  readonly recording: Recording;
  /** The scene when the question is asked. */
  readonly start: Scene;
  /** The scene when the answer is shown. */
  readonly end: Scene;
}

/** A predicate on what the user has seen. */
export type Check<Observed = Observation> = (observed: Observed) => boolean;

export interface Question<Observed = Observation> {
  readonly prompt: string;
  /**
   * The possible answers, each with a check of whether it is correct for the run. Exactly one is correct. Each wrong
   * answer has a sentence that explains why it is wrong.
   */
  readonly options: readonly (readonly [text: string, isRight: Check<Observed>, whyNot?: string | undefined])[];
}

interface BaseStep<StepCue, Observed> {
  /** The step's label on the timeline, of one to three words. */
  readonly name: string;
  /** The cues that play before the question, while the user reads the caption. */
  readonly introCues: readonly StepCue[];
  readonly caption: SentenceParts;
  readonly question: Question<Observed>;
  /** The cues that show the answer. */
  readonly answerCues: readonly StepCue[];
  readonly explanation: SentenceParts;
  /** Each claim in the step's text, with the check that verifies it against the run. */
  readonly claims: Readonly<Record<string, Check<Observed>>>;
  /**
   * Each phrase of the explanation that has numbers, with a function that reads them off the picture. It is null for a
   * general statement, which is not about this run. Phrases of the caption and the question may be listed too.
   */
  readonly figures?: Readonly<Record<string, ((observed: Observed) => readonly number[]) | null>>;
}

/** Further reading. */
export interface Source {
  /** The paper's authors, title and year. */
  readonly paper: string;
  readonly section: string;
  /** The source file that the lesson exercises, relative to the repository root. */
  readonly file: string;
}

export const RAFT_PAPER =
  'Ongaro and Ousterhout, “In Search of an Understandable Consensus Algorithm” (extended version, 2014)';

interface BaseLesson<Step> {
  /** The lesson's URL slug. */
  readonly id: string;
  readonly name: string;
  /** The standard name of the lesson's topic, so that readers can look it up. */
  readonly technicalTerm: string;
  readonly guidingQuestion: string;
  readonly steps: readonly Step[];
  readonly takeaways: readonly string[];
  /** The plain words of the lesson's text, each with the term that papers use for it. */
  readonly glossary: readonly (readonly [plainWords: string, term: string])[];
  readonly source: Source;
  /** A link to a view in which users can experiment on their own. Default: the Cluster view, with the lesson's run. */
  readonly view?: { readonly link: string; readonly text: string };
}

export interface Step extends BaseStep<Cue, Observation> {
  /** Starts a new run at this step. Default: the previous step's run continues. */
  readonly setup?: Setup;
  /** A committed value that is lost during the step. The answer highlights its remaining copies. */
  readonly lostValue?: number;
  /**
   * Two runs that the step shows side by side. Checks apply to the run whose setup matches the step's. The
   * other run gets the same changes at the same times. A `difference` cue waits for the first difference
   * between the two.
   */
  readonly comparedRuns?: RunPair<{ readonly setup: Setup; readonly note: string }> & {
    /** Selects the events that the difference may be about. Default: all. */
    readonly isRelevant?: EventFilter;
  };
}

/** A lesson that uses the cluster picture. */
export interface Lesson extends BaseLesson<Step> {
  readonly setup: Setup;
  /** Whether clients are drawn beside the replicas. Set in each lesson that mentions clients. */
  readonly hasClients?: true;
  /** Whether the picture shows Raft terms or Paxos ballots. Set in each lesson that mentions them. */
  readonly showsTerms?: true;
  /** Whether each log entry is drawn with its term. Set in a lesson that compares the terms of entries. */
  readonly showsEntryTerms?: true;
}

/** The frames that the user has seen during a step with its own picture. */
export interface ShownFrames<Frame> {
  /** The frame when the question is asked. */
  readonly start: Frame;
  /** All frames from the question on. The last one, `end`, shows the answer. */
  readonly frames: readonly Frame[];
  readonly end: Frame;
}

/** A lesson with a picture of its own, which is loaded when the lesson is opened. */
export interface PictureLesson<Id extends PictureId>
  extends BaseLesson<BaseStep<InstructionOf<Id>, ShownFrames<FrameOf<Id>>>> {
  readonly picture: Id;
}

/** Any lesson with its own picture, with the types of its cues and frames erased. */
export interface AnyPictureLesson extends BaseLesson<BaseStep<unknown, never>> {
  readonly picture: PictureId;
}

export type AnyLesson = Lesson | AnyPictureLesson;

/** Returns a lesson's name and its technical term, such as "Byzantine faults: PBFT". */
export function lessonTitle({ name, technicalTerm }: AnyLesson): string {
  return `${name}: ${technicalTerm}`;
}

/** A template tag for sentences. Interpolated member numbers are rendered as the members' names. */
export function say(strings: TemplateStringsArray, ...members: readonly number[]): SentenceParts {
  return strings.flatMap((text, i) => {
    const member = members[i];
    return member === undefined ? [preventLineBreaks(text)] : [preventLineBreaks(text), member];
  });
}

/** Keeps writes such as x = 1 on one line. */
export function preventLineBreaks(text: string): string {
  return text.replaceAll(' = ', '\u00a0=\u00a0');
}
