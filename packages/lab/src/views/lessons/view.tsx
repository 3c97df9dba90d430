/** The Lessons view. Each step asks the user to predict what a simulation will do, and then plays it. */
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { findFirstDifference } from '../../comparison/difference.ts';
import { getOtherRecording } from '../../comparison/other-run.ts';
import { RunComparison } from '../../comparison/run-comparison.tsx';
import type { ShownRun, View, ViewProps } from '../../page/views.ts';
import { toPlainText } from '../../ring/names.tsx';
import { Ring } from '../../ring/ring.tsx';
import type { RunStore } from '../../run/store.ts';
import { Contents } from './contents.tsx';
import { untilRunsDiverge } from './cues.ts';
import type { Step } from './lesson.ts';
import './lessons.css';
import { decorateRunPair, planOtherRun } from './comparison.ts';
import { PictureStage } from './pictures/picture-stage.tsx';
import { decorateScene, parsePosition, type RingPosition, stepTimes } from './position.ts';
import { getProgress } from './progress.ts';
import { LessonSidebar } from './sidebar.tsx';
import { LessonFooter } from './time.tsx';

export const view: View = { Sidebar: LessonSidebar, Stage, Footer: LessonFooter, describeRun, canReadState };

/** A step number beyond the last step leads to the summary. */
function canReadState(viewState: string): boolean {
  return /^[^/]+(\/[1-9]\d?)?\/?$/.test(viewState) && parsePosition(viewState) !== null;
}

function describeRun(run: RunStore): ShownRun | null {
  const position = parsePosition(run.viewState.value);
  if (position === null || position.schedule === null) return null;
  const { step } = position;
  if (step === null) return {};
  const { isAnswerSeen } = getProgress(run.viewState.value);
  const title = toPlainText(isAnswerSeen ? step.explanation : step.caption);
  return { verdict: { title, isBroken: isAnswerSeen && step.lostValue !== undefined } };
}

function Stage({ run }: ViewProps): JSX.Element {
  const viewState = run.viewState.value;
  const position = parsePosition(viewState);
  if (position === null) return <Contents />;
  if (position.schedule === null)
    return <PictureStage key={position.lesson.id} position={position} viewState={viewState} />;
  if (position.step?.comparedRuns !== undefined)
    return <ComparisonStage run={run} position={position} comparedRuns={position.step.comparedRuns} />;
  return <RingStage run={run} position={position} />;
}

function RingStage({ run, position }: ViewProps & { readonly position: RingPosition }): JSX.Element {
  const { recording } = run;
  const scene = run.scene.value;
  return <Ring scene={recording === null || scene === null ? scene : decorateScene(position, recording, scene)} />;
}

interface ComparisonStageProps extends ViewProps {
  readonly position: RingPosition;
  readonly comparedRuns: NonNullable<Step['comparedRuns']>;
}

function ComparisonStage({ run, position, comparedRuns }: ComparisonStageProps): JSX.Element {
  const { endUs } = stepTimes(position.schedule, position.index);
  const { plan, labelRecordings } = planOtherRun(position, comparedRuns);
  const { recording } = run;
  const otherRecording = getOtherRecording(run, plan, endUs);
  const atUs = run.scene.value?.atUs;
  const recordings =
    recording === null || otherRecording === null || atUs === undefined
      ? null
      : labelRecordings(recording, otherRecording);
  const recordedEndTimes = [recordings?.withRule.endUs, recordings?.withoutRule.endUs];
  const difference = useMemo(
    () => recordings && findFirstDifference(recordings, endUs, comparedRuns.isRelevant),
    [recording, otherRecording, ...recordedEndTimes],
  );
  // If the question comes before the runs diverge, showing the second run would hint at the answer.
  if (
    position.step?.answerCues.includes(untilRunsDiverge) === true &&
    getProgress(run.viewState.value).guess === null
  ) {
    return <RingStage run={run} position={position} />;
  }
  const notes = { withRule: comparedRuns.withRule.note, withoutRule: comparedRuns.withoutRule.note };
  return (
    <RunComparison
      scenes={recordings && decorateRunPair(position, recordings, atUs ?? 0)}
      difference={difference}
      notes={notes}
    />
  );
}
