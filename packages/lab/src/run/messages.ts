/** The messages between the page and the engine's worker. */
import type { Change, TimedChange } from './changes.ts';
import type { RecordingPart } from './recording.ts';
import type { Setup } from './setup.ts';

/** A run's setup, the user's changes (such as faults and writes), and optionally the run from which it was forked. */
export interface Plan {
  readonly setup: Setup;
  readonly changes: readonly TimedChange[];
  /** The original run, which continues without the changes made since the fork, or null if there is no fork. */
  readonly original: { readonly forkUs: number; readonly changes: readonly TimedChange[] } | null;
}

/** Returns the changes made since the run was forked, or all changes if there is no fork. */
export function changesSinceFork({ changes, original }: Plan): readonly TimedChange[] {
  if (original === null) return changes;
  const firstDifferentIndex = changes.findIndex(
    (change, i) => JSON.stringify(change) !== JSON.stringify(original.changes[i]),
  );
  return firstDifferentIndex < 0 ? [] : changes.slice(firstDifferentIndex);
}

export type ToEngine =
  /** Opens a run. The response echoes `requestId`. `code` is the path of the user's own scenario, or null. */
  | { readonly type: 'open'; readonly plan: Plan; readonly requestId: number; readonly code: string | null }
  /** Runs ahead until this time. */
  | { readonly type: 'run'; readonly untilUs: number }
  | { readonly type: 'change'; readonly atUs: number; readonly change: Change }
  | { readonly type: 'fork'; readonly atUs: number }
  /** Asks what the members did just before this time. */
  | { readonly type: 'explain'; readonly atUs: number };

/** Run 0 is the one that the user changes. Run 1 is the one from which it was forked, if any. */
export type RunIndex = 0 | 1;

export type EngineMessage =
  /** The run is open. `size` is its number of members. */
  | { readonly type: 'opened'; readonly size: number; readonly requestId: number }
  /** All changes of the plan have been made. */
  | { readonly type: 'replayed' }
  | { readonly type: 'part'; readonly runIndex: RunIndex; readonly part: RecordingPart }
  /** The run was changed at this time, so the recording after it is obsolete. */
  | { readonly type: 'changed'; readonly atUs: number }
  /** Run 1 is now a copy of run 0. */
  | { readonly type: 'forked' }
  | { readonly type: 'explained'; readonly atUs: number; readonly sentences: readonly string[] }
  /** `requestId` identifies the run that could not be opened. It is null if a run failed after it was opened. */
  | { readonly type: 'failed'; readonly errorMessage: string; readonly requestId: number | null };
