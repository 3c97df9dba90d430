/** What the view shows of a file. The worker makes it, and the page draws it. */

import type { Chart } from '@polder/core/clocks';
import type { Plan } from '../../run/messages.ts';
import type { OwnScenario } from '../../run/own-scenario.ts';
import type { Replayed } from './replay.ts';
import type { Told } from './told.ts';

/** One way to look at a file, such as only what a violation depends on. */
export interface NamedChart {
  readonly name: string;
  readonly chart: Chart;
}

/** The place of a mark in the file, whichever view is drawn. */
export type MarkId = number;

export interface Step {
  readonly id: MarkId;
  readonly text: string;
  /** What is the case after it, such as `x is 2`. */
  readonly after: string;
}

export interface Finding {
  readonly result: 'kept' | 'broken' | 'unknown' | 'read';
  readonly title: string;
  readonly more: string;
  /** The place that people should see first, or null. */
  readonly focus: MarkId | null;
  /** Operations that matter most, in an order that the rules allow. The last one breaks it if `result` is `broken`. */
  readonly order: { readonly title: string; readonly steps: readonly Step[]; readonly leftOut: number } | null;
  /** Sentences such as which lines were left out. */
  readonly notes: readonly string[];
}

export interface Opened {
  readonly name: string;
  readonly views: readonly NamedChart[];
  readonly finding: Finding;
  /** The run, which the page can show in its ring of replicas. null: the file is none. */
  readonly told: Told | null;
  /** How to play the run of a saved page again, or null if the page has no link. Other files leave it out. */
  readonly plan?: Plan | null;
}

/** What is told while a file is read. `share`: from 0 to 1, or null if nobody knows. */
export interface Progress {
  readonly text: string;
  readonly share: number | null;
}

export type ToView =
  | ({ readonly type: 'progress' } & Progress)
  /** The diagram is ready, and what it means is still being checked. */
  | { readonly type: 'opened'; readonly opened: Opened }
  /** `view`: a better first one, if there is one. */
  | { readonly type: 'found'; readonly finding: Finding; readonly view: NamedChart | null }
  | { readonly type: 'failed'; readonly sentence: string }
  | { readonly type: 'done' };

export type Tell = (message: ToView) => void;

export interface ToWorker {
  readonly name: string;
  /** The content of a file, or a run of the page. */
  readonly source: Uint8Array | Replayed;
  /** A mistake of the zoo that all members of a trace make, by its ID in `BUGS`, or null. */
  readonly bug: string | null;
  /** People's own scenario, to which a trace may belong, or null. */
  readonly own: OwnScenario | null;
}
