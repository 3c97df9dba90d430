/**
 * What a lesson is made of. It tells a run in steps: each asks a question, and then the run shows the answer. Most lessons
 * are about a cluster in the ring. They refer to events, never to times; rehearse.ts finds the times. Others have a picture
 * of their own, from `pictures/`.
 */
import type { Words } from '../../ring/names.tsx';
import type { Change } from '../../run/changes.ts';
import type { Recording } from '../../run/recording.ts';
import type { Scene } from '../../run/scene.ts';
import type { Setup } from '../../run/setup.ts';
import type { Worlds } from '../../worlds/difference.ts';
import type { FrameOf, PartOf, PictureId } from './pictures/pictures.ts';

/** What happens next in the run. Cues follow each other in time. */
export type Cue =
  | { readonly type: 'change'; readonly change: Change }
  | { readonly type: 'wait'; readonly ms: number }
  /** Time passes until the two worlds of the step differ. */
  | { readonly type: 'difference' }
  /** Time passes until this event. */
  | {
      readonly type: 'event';
      readonly name: string;
      readonly find: (recording: Recording, afterUs: number) => number | null;
    };

/** What a person has seen of a step. */
export interface Seen {
  readonly recording: Recording;
  /** The moment of the question. */
  readonly start: Scene;
  /** The moment of the answer. */
  readonly end: Scene;
}

/** Whether something is so in what a person has seen. */
export type Check<What = Seen> = (seen: What) => boolean;

export interface Question<What = Seen> {
  readonly asks: string;
  /**
   * Possible answers, and how to see in the run whether they are right. Exactly one is. Each of the others says in one
   * sentence why it is wrong, to the person who has chosen it.
   */
  readonly options: readonly (readonly [text: string, isRight: Check<What>, whyNot?: string | undefined])[];
}

interface StepOf<Part, What> {
  /** One to three words, for the strip. */
  readonly name: string;
  /** What comes before the question, while the caption is read. */
  readonly before: readonly Part[];
  readonly says: Words;
  readonly question: Question<What>;
  /** What shows the answer. */
  readonly shows: readonly Part[];
  /** Why it is so. */
  readonly because: Words;
  /** Each fact in the texts, and how to see it in the run. */
  readonly claims: Readonly<Record<string, Check<What>>>;
}

/** Where to read on. */
export interface Source {
  /** Authors, title and year. */
  readonly paper: string;
  readonly section: string;
  /** The code that runs in the lesson, from the root of the repository. */
  readonly file: string;
}

export const RAFT_PAPER =
  'Ongaro and Ousterhout, “In Search of an Understandable Consensus Algorithm” (extended version, 2014)';

interface LessonOf<Step> {
  /** Its name in links. */
  readonly id: string;
  readonly name: string;
  /** What the field calls it, so that people can look it up. */
  readonly term: string;
  /** The question that the whole lesson answers. */
  readonly about: string;
  readonly steps: readonly Step[];
  /** What to remember. */
  readonly learned: readonly string[];
  readonly source: Source;
  /** Where people can try it themselves. Default: the Cluster view, with the run of the lesson. */
  readonly view?: { readonly link: string; readonly text: string };
}

export interface Step extends StepOf<Cue, Seen> {
  /** Another run begins with this step. Absent: the run of the step before continues. */
  readonly setup?: Setup;
  /** A saved value that the step loses. The answer marks its remaining copies. */
  readonly loses?: number;
  /**
   * The two worlds that the step shows side by side. One has the setup of the step's run, which the checks see. The
   * other gets the same changes at the same times. The cue `differ` stops a step at their first difference.
   */
  readonly worlds?: Worlds<{ readonly setup: Setup; readonly note: string }>;
}

/** A lesson about a cluster in the ring. */
export interface Lesson extends LessonOf<Step> {
  readonly setup: Setup;
  /** Whether clients stand at the ring. They do in each lesson that speaks of them. */
  readonly hasClients?: true;
  /** Whether the picture shows terms. It does in each lesson that names a term. */
  readonly showsTerms?: true;
}

/** What a person has seen of a step in another picture. */
export interface Shown<Frame> {
  /** The moment of the question. */
  readonly start: Frame;
  /** Everything from then on, and its last moment, the answer. */
  readonly frames: readonly Frame[];
  readonly end: Frame;
}

/** A lesson with a picture of its own, which is loaded when the lesson is opened. */
export interface PictureLesson<Id extends PictureId> extends LessonOf<StepOf<PartOf<Id>, Shown<FrameOf<Id>>>> {
  readonly picture: Id;
}

/** What can be read of all lessons with pictures of their own. Only their recordings know what their checks need. */
export interface AnyPictureLesson extends LessonOf<StepOf<unknown, never>> {
  readonly picture: PictureId;
}

export type AnyLesson = Lesson | AnyPictureLesson;

/** Returns both names of a lesson, such as "A liar: PBFT". */
export function titleOf({ name, term }: AnyLesson): string {
  return `${name}: ${term}`;
}

/** Writes a sentence in which numbers of members become their names. */
export function say(texts: TemplateStringsArray, ...members: readonly number[]): Words {
  return texts.flatMap((text, i) => {
    const member = members[i];
    return member === undefined ? [unbroken(text)] : [unbroken(text), member];
  });
}

/** Keeps writes such as x = 1 on one line. */
export function unbroken(text: string): string {
  return text.replaceAll(' = ', '\u00a0=\u00a0');
}
