/** Converts the content of a report to the state that its components draw. */
import { causalSlice } from '@polder/core/simulation';
import type { StoryMoment } from '@polder/core/simulation/internal';
import { entryKey } from '../run/recording.ts';
import { type Scene, sceneAt } from '../run/scene.ts';
import { DEFAULT_SETUP } from '../run/setup.ts';
import { RunStore } from '../run/store.ts';
import { timeAt } from '../views/runs/axis.ts';
import { FileViewer } from '../views/runs/files.ts';
import { LAST_EVENTS_TITLE, type ReplayedRun, renumberSteps, toOpenedFile } from '../views/runs/replayed-run.ts';
import { narrateSteps } from '../views/runs/trace-chart.ts';
import type { ReportContent } from './content.ts';
import { createRecordedEngine } from './recorded-engine.ts';
import { stepsToRecording } from './steps-to-recording.ts';

export interface ReportState {
  readonly viewer: FileViewer;
  /** The playable run, or null if the file is a history or a log rather than a run. */
  readonly run: RunStore | null;
  /** The step-by-step account of the run, as timestamped lines. */
  readonly narrative: readonly StoryMoment[];
}

const MAX_NARRATIVE_LINES = { failed: 200, passed: 40 } as const;

export function loadReport({ shown }: ReportContent): ReportState {
  const viewer = new FileViewer(() => {
    throw new Error('Cannot open other files from a report.');
  });
  if ('opened' in shown) {
    viewer.show(shown.opened);
    return { viewer, run: null, narrative: [] };
  }
  const replayedRun = { ...shown.told, steps: renumberSteps(shown.told.steps) };
  const run = createRunStore(replayedRun);
  const { finding, ...openedFile } = toOpenedFile(replayedRun);
  // Drop the finding's list of last events, because the narrative already includes them.
  const eventList = finding.order?.title === LAST_EVENTS_TITLE ? null : finding.order;
  viewer.show({ ...openedFile, finding: { ...finding, order: eventList } });
  return {
    viewer,
    run,
    narrative: narrateSteps(
      causalSlice(replayedRun.steps),
      MAX_NARRATIVE_LINES[replayedRun.violation === null ? 'passed' : 'failed'],
    ),
  };
}

function createRunStore(replayedRun: ReplayedRun): RunStore {
  const recording = stepsToRecording(replayedRun);
  const run = new RunStore(createRecordedEngine(replayedRun.members, recording));
  run.open({ setup: DEFAULT_SETUP, changes: [], original: null }, recording.endUs, '');
  return run;
}

/** Returns the scene at the playhead, with the writes marked that are known to be lost by then. */
export function getSavedScene(
  { recording, scene: { value: scene } }: RunStore,
  { shown }: ReportContent,
): Scene | null {
  if (recording === null || scene === null || !('told' in shown)) return scene;
  // A later write may have the same value, so the entry is the one that its replica had when it confirmed the write.
  const lostKeys = (shown.told.lost ?? [])
    .filter(({ detectedAtUs }) => detectedAtUs <= scene.atUs)
    .flatMap(({ atUs, member, value }) => {
      const entry = sceneAt(recording, atUs, 0).members[member - 1]?.log.findLast(({ text }) => text === `x=${value}`);
      return entry === undefined ? [] : [entryKey(entry)];
    });
  const members = scene.members.map((member) => ({
    ...member,
    log: member.log.map((entry) => (lostKeys.includes(entryKey(entry)) ? { ...entry, isLost: true } : entry)),
  }));
  return { ...scene, members };
}

/** Returns the time of a mark (an event drawn in the chart), or null if the current chart has no such mark. */
export function getMarkTime(viewer: FileViewer, markIndex: number): number | null {
  const chart = viewer.chart.peek();
  const x = chart?.marks[markIndex]?.x;
  return x === undefined || chart?.clock == null ? null : Math.round(timeAt(chart.clock, x));
}

/** Returns the index of the last replica event in the chart at or before this time, or -1. */
export function findLastMark(viewer: FileViewer, atUs: number): number {
  const marks = viewer.chart.peek()?.marks ?? [];
  return marks.findLastIndex(({ id }, i) => id >= 0 && (getMarkTime(viewer, i) ?? 0) <= atUs);
}
